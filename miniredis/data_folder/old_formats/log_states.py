"""The state of a log as the snapshots of formats up to 3 have it; see persistence/log_state.py."""


def is_older_state(state: bytes) -> bool:
    """Such a state cannot tell whether a log has only grown since."""
    return b"-" in state


def older_state(manifest_crc64: int, last_file_size: int) -> bytes:
    return b"%016x-%d" % (manifest_crc64, last_file_size)
