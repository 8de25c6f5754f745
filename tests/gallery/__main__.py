"""Draw the gallery: measure each view of each system in Chromium, and save a contact sheet for each view."""

import argparse
import base64
import json
import sys

from playwright.sync_api import sync_playwright

from natslab.commands.doctor import find_chromium
from tests.browser.jupyter import FLAGS
from tests.gallery.measuring import PLACES, find_faults, show
from tests.gallery.names import Names
from tests.gallery.recording import open_player, record
from tests.gallery.seeded import list_seeded
from tests.gallery.systems import SYSTEMS
from tests.kit.checkout import ROOT

FOLDER = ROOT / "build" / "gallery"
SHEET_WIDTH = 1900


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.gallery", description=__doc__)
    parser.add_argument("views", nargs="*", help="the views to draw; by default all")
    parser.add_argument("--systems", nargs="+", help="the systems to draw; by default all")
    parser.add_argument(
        "--seeds", nargs="+", type=int, help="draw the seeded systems instead, with these seeds"
    )
    parser.add_argument("--places", nargs="+", choices=PLACES, default=["picture"])
    parser.add_argument("--detail", action="store_true", help="draw with More detail")
    parser.add_argument("--theme", choices=["light", "dark"], default="light")
    parser.add_argument(
        "--again", action="store_true", help="run the systems again instead of reusing their tapes"
    )
    parser.add_argument("--no-sheets", action="store_true", help="only measure")
    return parser.parse_args()


def list_tapes(options):
    """Yield each chosen system's label, tape and views, and record those that have no tape yet."""
    runs = [(system, system.name, ()) for system in SYSTEMS]
    if options.seeds:
        runs = [
            (system, f"{system.name}-{seed}", (Names(seed),))
            for system in list_seeded()
            for seed in options.seeds
        ]
    for system, label, names in runs:
        own = {view if isinstance(view, str) else view[0] for view in system.views}
        if system.name in (options.systems or [system.name]) and own & set(options.views or own):
            tape, index = FOLDER / "tapes" / f"{label}.tape", FOLDER / "tapes" / f"{label}.json"
            if options.again or not index.exists():
                index.write_text(json.dumps(record(system, tape, *names)), encoding="utf-8")
            yield label, tape, json.loads(index.read_text(encoding="utf-8"))


def save_sheet(page, shots, path):
    images = (
        f"<div>{label}<br><img src='data:image/png;base64,{base64.b64encode(png).decode()}'></div>"
        for label, png in shots
    )
    style = "display:flex;flex-wrap:wrap;gap:10px;margin:10px;background:#ccc;font:13px sans-serif"
    page.set_viewport_size({"width": SHEET_WIDTH, "height": 300})
    page.set_content(f"<body style='{style}'>{''.join(images)}</body>")
    page.screenshot(path=path, full_page=True)
    print(path.relative_to(ROOT))


def main():
    options, sheets, pictures, faulty = parse_arguments(), {}, 0, 0
    (FOLDER / "tapes").mkdir(parents=True, exist_ok=True)
    tapes = list(list_tapes(options))
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=find_chromium(), args=FLAGS).new_page()
        for label, tape, views in tapes:
            for view in (view for view in views if view[0] in (options.views or view)):
                player = open_player(tape, view)
                for place in options.places:
                    scene, element = show(page, player, place, detail=options.detail, theme=options.theme)
                    faults = find_faults(scene, element)
                    pictures, faulty = pictures + 1, faulty + bool(faults)
                    for fault in faults[:5]:
                        print(f"{label}, {' '.join(view)}, {place}: {fault}")
                    if not options.no_sheets:
                        sheets.setdefault(f"{view[0]}-{place}", []).append((label, element.screenshot()))
        for name, shots in sheets.items():
            for i in range(0, len(shots), 6):
                save_sheet(page, shots[i : i + 6], FOLDER / f"{name}-{i // 6 + 1}.png")
    print(f"{faulty} of {pictures} pictures have a fault.")
    return int(faulty > 0)


if __name__ == "__main__":
    sys.exit(main())
