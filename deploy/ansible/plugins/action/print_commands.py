"""Prints a `title` and shell `commands` so that they can be copied, which the messages of debug and assert do not allow."""

from ..plugin_utils.admin import AdminAction
from ..plugin_utils.facts import Json
from ..plugin_utils.hints import print_commands


class ActionModule(AdminAction):
    ARGUMENTS = {"title": {"required": True}, "commands": {"type": "list", "required": True}}

    def act(self, title: str, commands: list[str]) -> Json:
        print_commands(title, commands)
        return {}
