// The body of a WebDriver script. Returns the axe-core violations and the layout errors of the current page.

const width = document.documentElement.clientWidth;
const errors = [];
const describe = (element) => element.outerHTML.slice(0, 160);
const scrolls = (element) =>
  element !== null && (getComputedStyle(element).overflowX === "auto" || scrolls(element.parentElement));

if (document.documentElement.scrollWidth > width) errors.push("the page scrolls sideways");
const columns = getComputedStyle(document.querySelector("main")).gridTemplateColumns;
if (columns.includes(" ")) errors.push(`a misplaced part splits the page into the columns ${columns}`);
for (const element of document.querySelectorAll("a:not(.skip), button, input, select, h1, h2, h3, p, th, td, dd")) {
  // The map crops its contents on purpose.
  if (!element.checkVisibility() || element.closest("svg")) continue;
  const { left, right } = element.getBoundingClientRect();
  if ((left < -1 || right > width + 1) && !scrolls(element.parentElement)) {
    errors.push(`off the screen: ${describe(element)}`);
  }
  if (element.scrollWidth > element.clientWidth + 1 && getComputedStyle(element).overflowX === "visible") {
    errors.push(`text overflows: ${describe(element)}`);
  }
}

// A live update during the check would replace elements that axe-core has already collected.
window.fetch = () => new Promise(() => {});
return axe.run({ resultTypes: ["violations"] }).then(({ violations }) => [
  ...errors.slice(0, 5),
  ...violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}: ${nodes[0].failureSummary}`),
]);
