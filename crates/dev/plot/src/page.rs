//! An HTML page around pictures, which needs no other file.

use std::fmt::Display;
use svg::node::Text;

const STYLE: &str = ":root { color-scheme: light dark; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1000px; margin: 2em auto; padding: 0 1em; }
@media (prefers-color-scheme: dark) { body { background: #0d1117; } }
h1 { font-size: 1.3em; }
pre { overflow-x: auto; font-size: 12.5px; }";

/// A page with a title, a report as the terminal has shown it, and pictures.
pub fn page(title: &str, report: &str, pictures: impl IntoIterator<Item = impl Display>) -> String {
    let title = Text::new(title);
    let report = Text::new(report);
    let pictures: String = pictures.into_iter().map(|picture| format!("{picture}\n")).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title}</title>\n\
         <style>{STYLE}</style></head>\n<body><h1>{title}</h1><pre>{report}</pre>\n{pictures}</body></html>\n"
    )
}
