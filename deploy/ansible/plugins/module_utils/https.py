"""HTTPS requests to members, which ignore the environment's proxy settings."""

import http.client
import ssl
from typing import Optional
from urllib.parse import urlsplit

TIMEOUT = 5


class RequestFailed(Exception):
    pass


def tls_context(ca: str, cert_file: Optional[str] = None, key_file: Optional[str] = None) -> ssl.SSLContext:
    """`ca` is the text of the CA file."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=ca.encode("ascii", "ignore").decode())
    if cert_file:
        context.load_cert_chain(cert_file, key_file)
    return context


def get(url: str, context: Optional[ssl.SSLContext] = None) -> str:
    """Returns the body of a response with status 200. Without a context, it uses plain HTTP."""
    parts = urlsplit(url)
    connection = (http.client.HTTPSConnection(parts.netloc, timeout=TIMEOUT, context=context) if context
                  else http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT))
    try:
        connection.request("GET", parts.path)
        response = connection.getresponse()
        body = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        raise RequestFailed("%s: %s" % (url, error)) from error
    finally:
        connection.close()
    if response.status != 200:
        raise RequestFailed("%s: status %d: %s" % (url, response.status, body.strip()[:200]))
    return body
