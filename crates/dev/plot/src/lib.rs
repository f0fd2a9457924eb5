//! The pictures of our tools, as SVG: a [`Timeline`] for values and events over time, and [`Bars`] for comparisons.
//!
//! A picture is a plain value that `Display` renders. It has its own styles and background, for a light and a dark
//! theme, so it can be a file or a part of any page. All texts are escaped. This crate knows nothing of what is measured.

mod axis;
mod bars;
mod canvas;
mod page;
mod timeline;

pub use axis::Scale;
pub use bars::{Bar, Bars};
pub use canvas::Color;
pub use page::page;
pub use timeline::{Lane, Mark, Panel, Series, Shape, Timeline, Tooltip};
