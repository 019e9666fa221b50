"""The frames in the bytes of a link of the cluster bus."""

from miniredis.cluster.bus.bus import FrameReceiver


class Frames(FrameReceiver):
    """Collects lines and binary frames."""

    def __init__(self, keeps_published=True):
        super().__init__()
        self.keeps_published = keeps_published
        self.found = []

    def frame_received(self, frame, is_binary):
        assert is_binary == frame.startswith(b"RCmb")
        self.found.append(frame)

    def cut(self, data, step=1 << 16):
        for at in range(0, len(data), step):
            self.dataReceived(data[at : at + step])
        return self.found
