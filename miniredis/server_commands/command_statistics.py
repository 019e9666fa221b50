"""The sections of INFO with a line for each command or error code."""

from __future__ import annotations

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.stats.latency import percentile_us
from miniredis.server_commands.info_lines import fixed


def commandstats_section(engine: Engine) -> list[tuple[str, object]]:
    fields: list[tuple[str, object]] = []
    for command in engine.commands:
        if command.calls or command.rejected or command.failed:
            spent_us = command.nanoseconds // 1000
            fields.append(
                (
                    f"cmdstat_{command.full_name.decode()}",
                    f"calls={command.calls},usec={spent_us},usec_per_call={fixed(spent_us / max(command.calls, 1), 2)},"
                    f"rejected_calls={command.rejected},failed_calls={command.failed}",
                )
            )
    return fields


def errorstats_section(engine: Engine) -> list[tuple[str, object]]:
    return [
        (f"errorstat_{code.decode('latin-1')}", f"count={count}")
        for code, count in sorted(engine.stats.error_counts.items())
    ]


def latencystats_section(engine: Engine) -> list[tuple[str, object]]:
    percentiles = engine.config.percentiles()
    fields: list[tuple[str, object]] = []
    for command in engine.commands:
        if command.latencies is not None and command.calls:
            shown = ",".join(f"p{percent:g}={percentile_us(command.latencies, percent):.3f}" for percent in percentiles)
            fields.append((f"latency_percentiles_usec_{command.full_name.decode()}", shown))
    return fields
