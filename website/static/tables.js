// A table that is too wide for the page becomes a list: each row a block, and each cell after its column's name.
addEventListener("DOMContentLoaded", () => {
  for (const table of document.querySelectorAll("article .table-wrapper > table:has(> thead)")) {
    const names = [...table.tHead.rows[0].cells].map(cell => cell.textContent.trim());
    table.querySelectorAll("td").forEach(cell => (cell.dataset.column = names[cell.cellIndex]));
  }
  const wrappers = [...document.querySelectorAll("article .table-wrapper")];
  let width = 0;
  const fit = () => {
    if (width === innerWidth) return; // a phone's height changes while it scrolls
    width = innerWidth;
    wrappers.forEach(wrapper => wrapper.classList.remove("stacked"));
    wrappers.filter(wrapper => wrapper.scrollWidth > wrapper.clientWidth).forEach(wrapper => wrapper.classList.add("stacked"));
  };
  fit();
  addEventListener("resize", fit);
});
