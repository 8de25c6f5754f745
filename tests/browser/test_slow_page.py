"""Widgets work in a page that takes longer to load their modules than anywidget allows."""

from playwright.sync_api import expect

HOLD_MODULES = """() => {
  const createURL = URL.createObjectURL;
  window.heldModules = 0;
  window.modulesReleased = new Promise(resolve => {
    window.releaseModules = () => { URL.createObjectURL = createURL; resolve(); };
  });
  URL.createObjectURL = blob => createURL(blob.type !== 'text/javascript' ? blob
    : new Blob(['window.heldModules++; await window.modulesReleased;', blob], { type: blob.type }));
}"""
# The same timer as anywidget's, started later, so it also expires later.
PASS_DEADLINE = "() => new Promise(resolve => AbortSignal.timeout(2000).onabort = () => resolve())"
CELLS = [
    "%load_ext natslab\n%natslab up --websocket -q",
    "from natslab.playback.card import CardWidget\ncard = CardWidget('first', str.upper, str)\ncard",
    "%natslab browser",
    "%natslab view routing",
    "card.html = '<button data-say=clicked>second</button>'",
    "%nats pub chat.python hello -q",
]


def test_card_chat_and_view_work_after_anywidgets_deadline(notebook):
    nb = notebook("slow.ipynb", CELLS)
    page = nb.page
    nb.run(0)
    page.evaluate(HOLD_MODULES)
    for cell in (1, 2, 3):
        nb.run(cell)
    page.wait_for_function("() => window.heldModules >= 3")
    page.evaluate(PASS_DEADLINE)
    nb.run(4)  # anywidget drops this update
    page.evaluate("releaseModules()")

    card, chat = nb.cell(1).locator(".nl-card"), nb.cell(2).locator(".nl-chat")
    card.get_by_role("button", name="second").click()
    expect(card).to_have_text("CLICKED")
    expect(chat.get_by_role("textbox")).to_be_enabled()
    nb.run(5)
    expect(chat.get_by_role("log")).to_contain_text("hello")
    nb.cell(3).scroll_into_view_if_needed()
    expect(nb.cell(3).locator("[data-key=sentence]")).to_contain_text("chat.python")
    assert nb.faults == []
