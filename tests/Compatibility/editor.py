"""As much of y-websocket as it takes to read a document of ASCII text."""
import io
import socket

from cluster import ADMIN_TOKEN, TIMEOUT, Failed

CLOSE, SYNC, STEP_1, STEP_2, TEXT = 8, 0, 0, 1, 4


def number(stream):
    byte = stream.read(1)[0]
    return byte if byte < 128 else byte - 128 + 128 * number(stream)


def read_update(update, letters, removed):
    """Adds the letters and the removals of a Yjs update, each by its author and clock."""
    for _ in range(number(update)):
        count, author, clock = number(update), number(update), number(update)
        for _ in range(count):
            info = update.read(1)[0]
            for _ in range(2 * (info >> 7) + 2 * (info >> 6 & 1)):
                number(update)
            if info == TEXT and number(update):
                update.read(number(update))
            for letter in update.read(number(update)).decode():
                letters[author, clock] = letter
                clock += 1
    for _ in range(number(update)):
        author = number(update)
        for _ in range(number(update)):
            clock = number(update)
            removed.update((author, clock + at) for at in range(number(update)))


class Editor:
    """An open document. Leaving the `with` block closes it."""

    def __init__(self, port, path, token=ADMIN_TOKEN):
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT)
        self.socket.sendall((
            f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {'A' * 22}==\r\n"
            f"Sec-WebSocket-Protocol: raftcluster, bearer.{token}\r\n\r\n").encode())
        self.stream = self.socket.makefile("rb")
        if b" 101 " not in (status := self.stream.readline()):
            raise Failed(f"{path}: {status}")
        while self.stream.readline().strip():
            pass

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()

    def receive(self):
        message = b""
        while True:
            first, length = self.stream.read(2)
            if length >= 126:
                length = int.from_bytes(self.stream.read(2 if length == 126 else 8), "big")
            part = self.stream.read(length)
            if first & 15 == CLOSE:
                raise Failed(f"the document was closed with {int.from_bytes(part[:2], 'big')} {part[2:]}")
            if first & 15 < CLOSE:
                message += part
                if first & 128:
                    return io.BytesIO(message)

    def texts(self):
        """What each author has written and nobody has removed, however the node divides it into updates."""
        # One binary frame with a mask of zeros: sync step 1 of an editor that has nothing.
        self.socket.sendall(b"\x82\x84" + bytes(4) + bytes([SYNC, STEP_1, 1, 0]))
        letters, removed, step = {}, set(), None
        while step != STEP_2:
            message = self.receive()
            if number(message) == SYNC and (step := number(message)) != STEP_1:
                read_update(io.BytesIO(message.read(number(message))), letters, removed)
        return {str(author): "".join(letters[at] for at in sorted(letters) if at[0] == author and at not in removed)
                for author in {at[0] for at in letters}}
