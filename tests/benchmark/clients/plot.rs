//! Plot of the benchmark of clients: how many times as fast as etcd Quorate is, for each load and client library.

use std::path::Path;

use anyhow::anyhow;
use plotters::{
    prelude::*,
    style::text_anchor::{HPos, Pos, VPos},
};

use super::{Findings, Language, Load, System};

pub(super) const FILE: &str = "clients.svg";
const SIZE: (u32, u32) = (860, 680);
/// The bars of a load, in colours that stay distinct with colour blindness.
const SERIES: [(&str, Language, System, RGBColor); 4] = [
    ("Go", Language::Go, System::Quorate, RGBColor(0, 114, 178)),
    ("Python", Language::Python, System::Quorate, RGBColor(230, 159, 0)),
    ("Rust", Language::Rust, System::Quorate, RGBColor(0, 158, 115)),
    ("etcd's Go client", Language::Go, System::EtcdListener, RGBColor(153, 153, 153)),
];
/// Height of a bar, in rows.
const BAR: f64 = 0.2;

/// Writes the plot.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn draw(folder: &Path, findings: &Findings) -> anyhow::Result<()> {
    let path = folder.join(FILE);
    plot(&path, findings).map_err(|error| anyhow!("{}: {error}", path.display()))
}

fn plot(path: &Path, findings: &Findings) -> Result<(), Box<dyn std::error::Error>> {
    let rows: Vec<(f64, Load)> = Load::all().enumerate().map(|(row, load)| (-(row as f64), load)).collect();
    let leads = SERIES.map(|(_, language, system, _)| {
        rows.iter().filter_map(|&(y, load)| Some((y, findings.lead(language, system, load)?))).collect::<Vec<_>>()
    });
    let (right, bottom) = (leads.iter().flatten().fold(1.0, |most, bar| bar.1.max(most)) * 1.05, -(rows.len() as f64));
    let area = SVGBackend::new(path, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    let mut chart = ChartBuilder::on(&area)
        .margin(12)
        .margin_left(240)
        .x_label_area_size(44)
        .build_cartesian_2d(0.0..right, bottom..0.1)?;
    let font = TextStyle::from(("sans-serif", 17));
    let mut mesh = chart.configure_mesh();
    mesh.disable_y_mesh().light_line_style(WHITE).label_style(font.clone()).x_desc("times as fast as etcd").draw()?;
    for &(y, load) in &rows {
        let (x, y) = chart.backend_coord(&(0.0, y - 2.0 * BAR));
        area.draw_text(&load.to_string(), &font.pos(Pos::new(HPos::Right, VPos::Center)), (x - 8, y))?;
    }
    for (index, ((label, .., colour), bars)) in SERIES.into_iter().zip(leads).enumerate() {
        let (offset, style) = (BAR * index as f64, colour.filled());
        let bars =
            bars.into_iter().map(|(y, lead)| Rectangle::new([(0.0, y - offset), (lead, y - offset - BAR)], style));
        chart
            .draw_series(bars)?
            .label(label)
            .legend(move |(x, y)| Rectangle::new([(x, y - 5), (x + 16, y + 5)], style));
    }
    chart.draw_series(LineSeries::new([(1.0, bottom), (1.0, 0.1)], BLACK))?;
    let mut legend = chart.configure_series_labels();
    legend.position(SeriesLabelPosition::UpperRight).label_font(font).background_style(WHITE).draw()?;
    Ok(area.present()?)
}
