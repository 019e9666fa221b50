"""EXPLAINSCORE of FT.HYBRID: explain how the score of a document was merged from both searches."""

from miniredis.modules.search.execution.fusion import BranchHit, FusedHit, Fusion
from miniredis.modules.search.ft.commands.hybrid_request import HybridRequest

NO_MATCH = b"<no match>"


def explained_fusion(fused: FusedHit, request: HybridRequest) -> object:
    """The explanation as texts, each with its parts."""
    fusion = request.fusion
    terms = [
        _term(fusion, b"text", fused.text, fused.text_rank, fusion.text_share),
        _term(fusion, b"vector", fused.vector, fused.vector_rank, fusion.vector_share),
    ]
    whole = b"final score: " + b" + ".join(terms) + b" = %.17g" % fused.score
    if fusion.is_linear:
        method = b"LINEAR: alpha=%.4f, beta=%.4f, window=%d" % (
            fusion.text_share,
            fusion.vector_share,
            fusion.window,
        )
    else:
        method = b"RRF: window=%d, constant=%.2f" % (fusion.window, fusion.constant)
    return [
        whole,
        [[b"Hybrid score (" + method + b")", [_explain_text(fused, request), _explain_vector(fused, request)]]],
    ]


def _term(fusion: Fusion, name: bytes, found: BranchHit | None, rank: int, share: float) -> bytes:
    if found is None:
        return b"0 [" + name + b": no match]"
    if fusion.is_linear:
        return b"%.4f * %.4f" % (share, found.score)
    return b"1 / (constant %.2f + rank %d)" % (fusion.constant, rank)


def _contribution(found: BranchHit | None, share: float) -> bytes:
    return NO_MATCH if found is None else b"%.4f * %.4f = %.4f" % (share, found.score, share * found.score)


def _explain_text(fused: FusedHit, request: HybridRequest) -> object:
    fusion = request.fusion
    found = fused.text
    if fusion.is_linear:
        line = b"text contribution = " + _contribution(found, fusion.text_share)
    else:
        line = b"text rank = " + (NO_MATCH if found is None else b"%d" % fused.text_rank)
    if found is None:
        return line
    scorer = request.scorer.value
    below: list[object] = [b"normalized text score = %.4f" % found.score] if fusion.is_linear else []
    return [line, [[b"Text scorer: " + scorer, [*below, found.explanation]]]]


def _explain_vector(fused: FusedHit, request: HybridRequest) -> object:
    fusion = request.fusion
    found = fused.vector
    line = b"vector branch (KNN)"
    below: list[object] = []
    if request.is_range:
        epsilon = b", epsilon=%g" % request.epsilon if request.epsilon else b""
        line = b"vector branch (RANGE: radius=%.4f%s)" % (request.radius, epsilon)
        below.append(b"matched within radius = " + (b"false" if found is None else b"true"))
    if not fusion.is_linear:
        below.append(b"vector rank = " + (NO_MATCH if found is None else b"%d" % fused.vector_rank))
    else:
        below.append(b"vector contribution = " + _contribution(found, fusion.vector_share))
        if found is not None:
            below.append(b"normalized vector score = %.4f" % found.score)
    return [line, below]
