// A table that is too wide for the page becomes a list: each row a block, and each cell after its column's name.
addEventListener("DOMContentLoaded", () => {
  const tables = [...document.querySelectorAll("article table:is(.docutils, .natslab-result)")];
  for (const table of tables.filter(table => table.tHead)) {
    const names = [...table.tHead.rows[0].cells].map(cell => cell.textContent.trim());
    for (const cell of table.querySelectorAll("td")) {
      if (cell.textContent.trim()) cell.dataset.column = names[cell.cellIndex];
    }
  }
  const fit = tables => {
    tables.forEach(table => table.classList.remove("stacked"));
    tables.filter(table => table.offsetWidth > table.parentElement.clientWidth).forEach(table => table.classList.add("stacked"));
  };
  let width = innerWidth;
  fit(tables);
  addEventListener("resize", () => {
    if (width !== innerWidth) fit(tables); // a phone's height changes while it scrolls
    width = innerWidth;
  });
  addEventListener("toggle", ({ target }) => fit(tables.filter(table => target.contains(table))), true);
});
