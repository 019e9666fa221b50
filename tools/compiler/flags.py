"""The options of the C compiler on each system.

On Windows the compiler is GCC of MinGW-w64, because the code in `native` uses vector types that Microsoft's lacks.
"""

#: By `sys.platform`.
_OF_SYSTEM = {
    # Let functions call each other directly, and not through a table that other libraries could change.
    "linux": ["-fvisibility=hidden", "-fno-semantic-interposition", "-fno-plt"],
    "win32": [
        # GCC does not align the stack for AVX there (its bug 54412), so aligned moves would crash.
        "-Wa,-muse-unaligned-vector-move",
        # A DLL hides its names anyway, and GCC warns of each request to do so.
        "-Wno-attributes",
    ],
}

#: Options of GCC for mypyc's code, which consists of calls and tests.  These passes find next to nothing in it, and
#: take a quarter of the time at -O2.  The last two options save bookkeeping of the compiler itself.
QUICKER_GCC = [
    "-fno-code-hoisting", "-fno-gcse", "-fno-ipa-icf", "-fno-rerun-cse-after-loop", "-fno-schedule-insns2",
    "-fno-tree-pre", "-fno-tree-pta", "-fno-tree-vectorize", "-fno-tree-vrp", "-ftrack-macro-expansion=0",
    "--param=ggc-min-heapsize=262144",
]  # fmt: skip


def compiler_flags(platform: str) -> list[str]:
    # Round after each multiplication, as Python does: on Arm, compilers otherwise join it with an addition.
    return ["-g0", *_OF_SYSTEM.get(platform, ["-fvisibility=hidden"]), "-ffp-contract=off"]


def linker_flags(platform: str) -> list[str]:
    """On Windows a module must not need the DLLs of the compiler, which its users do not have."""
    return ["-static"] if platform == "win32" else []
