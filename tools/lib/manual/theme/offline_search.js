// Lets the theme's search work on pages that were opened as files. search/search_index.js defines both variables.
var __search = { index: Promise.resolve(__index) };
window.Worker = class extends Worker {
  constructor() {
    super(URL.createObjectURL(new Blob([__worker], { type: "text/javascript" })));
  }
};
