#!/usr/bin/python

DOCUMENTATION = """
module: data_owner
short_description: Give a stopped member's data to the user quorumkv
description: After a reinstall that keeps the data disk, or a copy from another host, the files belong to another user ID.
author: QuorumKV maintainers
options:
  data_dir: {description: The data directory., type: path, required: true}
  wal_dir: {description: The setting wal-dir., type: str, default: ""}
"""

import os
import pwd

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.host import STATE_DIR, has_data, run


def main() -> None:
    module = AnsibleModule({"data_dir": {"type": "path", "required": True}, "wal_dir": {"default": ""}})
    data_dir, wal_dir, changed = module.params["data_dir"], module.params["wal_dir"], False
    if not has_data(data_dir):
        module.exit_json(changed=False)
    former, ours = os.stat(data_dir).st_uid, pwd.getpwnam("quorumkv").pw_uid

    # The member can replace the link to its WAL, so only a target in wal-dir counts. A directory that others share keeps its owner.
    wal = os.path.realpath(data_dir + "/wal")
    trees = [os.path.realpath(data_dir)] + ([wal] if wal_dir and os.path.dirname(wal) == os.path.realpath(wal_dir) else [])
    parents = [d for d in (STATE_DIR, wal_dir) if os.path.isdir(d) and os.stat(d).st_uid == former and former not in (0, ours)]
    for paths, options in ((parents, ()), (trees, ("--recursive", "--no-dereference"))):
        for path in filter(os.path.exists, paths):
            code, output = run("chown", "--changes", *options, "quorumkv:quorumkv", path)
            if code != 0:
                module.fail_json(msg="The owner of %s could not be changed: %s" % (path, output))
            changed = changed or bool(output)
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
