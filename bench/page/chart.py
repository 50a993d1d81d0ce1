"""The time that each fleet size takes with Kraken and with docker-registry, as an SVG bar chart."""

from collections.abc import Iterator

from bench.page.cells import Run, quantity
from bench.suites.fleet import FLEET_SIZES

WIDTH, LEFT, TOP, LONGEST = 720, 90, 62, 560
BAR, GROUP = 18, 52
SIDES = (("Kraken", "value", "#0969da"), ("docker-registry", "peer_median", "#8c959f"))


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{content}</text>'


def box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.1f}" height="{height:.0f}" fill="{colour}"/>'


def elements(run: Run) -> Iterator[str]:
    rows = [run.rows.get(f"fleet/beside_registry_{hosts}_seconds") for hosts in FLEET_SIZES]
    measured = [row for row in rows if row is not None]
    if len(measured) < len(rows):
        raise ValueError("the chart needs every figure of fleet/beside_registry")
    scale = LONGEST / max(row[key] for row in measured for _, key, _ in SIDES)
    yield text(LEFT, 22, "Seconds until the last host has the image", ' font-weight="bold"')
    for side, (name, _, colour) in enumerate(SIDES):
        yield box(LEFT + 90 * side, 34, 12, 12, colour) + text(LEFT + 90 * side + 18, 45, name)
    for index, (hosts, row) in enumerate(zip(FLEET_SIZES, measured, strict=True)):
        top = TOP + index * GROUP
        yield text(LEFT - 10, top + BAR + 5, f"{hosts} host{'s' * (hosts > 1)}", ' text-anchor="end"')
        for side, (_, key, colour) in enumerate(SIDES):
            y, length = top + side * BAR, row[key] * scale
            yield box(LEFT, y, length, BAR - 1, colour) + text(LEFT + length + 6, y + 13, quantity(row[key], "s"))


def chart(run: Run) -> str:
    height = TOP + len(FLEET_SIZES) * GROUP
    head = f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" font-family="sans-serif" font-size="13" fill="#1f2328">'
    return "\n".join((head, box(0, 0, WIDTH, height, "#fff"), *elements(run), "</svg>\n"))
