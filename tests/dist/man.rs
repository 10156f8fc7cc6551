//! Converts `docs/reference/fields.md` into the man pages of the two file formats.
//!
//! That page uses only headings, paragraphs, bullets, tables, code spans and links. A table becomes a list of fields,
//! because its rows are too wide for a terminal.

use crate::layout::write;
use crate::read;
use gslb_tests::tree;
use std::path::Path;

/// Each file's heading in the reference, and the summary in its man page `gslb-FILE(5)`.
const FILES: [(&str, &str); 2] = [
    ("traffic.toml", "the traffic file of a gslb cluster"),
    ("node.toml", "the configuration file of a gslb node"),
];

const INTRODUCTION: &str = "A file name in parentheses is a page of the manual. The manual is in \
                            `share/doc/gslb/docs`, below `/usr` or `/usr/local`.";

/// Writes the man pages into a directory.
pub(crate) fn write_pages(directory: &Path) -> Result<(), String> {
    let reference = read(&tree::root().join("docs/reference/fields.md"))?;
    // Use only the first paragraph below the title. The second one explains the columns of the tables.
    let common = reference.split("\n\n").nth(1).unwrap_or_default();
    for (file, summary) in FILES {
        let fields = reference.split("\n## ").find_map(|section| section.strip_prefix(file));
        let fields = fields.ok_or_else(|| format!("fields.md has no section {file}"))?;
        let (name, version) = (format!("gslb-{file}"), env!("CARGO_PKG_VERSION"));
        let others = FILES.iter().filter(|(other, _)| *other != file);
        let others: String = others.map(|(other, _)| format!(", `gslb-{other}`(5)")).collect();
        let page = format!(
            ".TH {name} 5 \"\" \"gslb {version}\"\n.nh\n.ad l\n.SH NAME\n{name} \\- {summary}\n\
             .SH DESCRIPTION\n{}.SH \"SEE ALSO\"\n{}",
            blocks(&format!("{common}\n\n{INTRODUCTION}\n\n{fields}")),
            line(&format!("`gslb-node`(1), `gslbctl`(1){others}")),
        );
        write(&directory.join(format!("{name}.5")), page.as_bytes())?;
    }
    Ok(())
}

/// Converts Markdown blocks, which are separated by empty lines.
fn blocks(markdown: &str) -> String {
    let convert = |block: &str| {
        if let Some(heading) = block.strip_prefix("### ") {
            format!(".SS \"{heading}\"\n")
        } else if let Some(items) = block.strip_prefix("- ") {
            items.split("\n- ").map(|item| format!(".IP \\(bu 2\n{}", line(item))).collect()
        } else if block.starts_with('|') {
            block.lines().skip(2).map(field).collect()
        } else {
            format!(".PP\n{}", line(block))
        }
    };
    markdown.split("\n\n").map(str::trim).filter(|it| !it.is_empty()).map(convert).collect()
}

/// Converts a table row that ends with a field's name, default and meaning. A filter's row starts with its kind.
fn field(row: &str) -> String {
    let mut cells: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
    let meaning = cells.pop().unwrap_or_default();
    let default = match cells.pop().unwrap_or_default() {
        "" => "required".to_owned(),
        "–" => "optional".to_owned(),
        value => format!("default: {value}"),
    };
    format!(".TP\n{}{}", line(&format!("{} ({default})", cells.join(": "))), line(meaning))
}

/// Converts the text of one block into one line of roff.
fn line(markdown: &str) -> String {
    let text = without_links(&markdown.split_whitespace().collect::<Vec<_>>().join(" "));
    // `\&` keeps a leading full stop from starting a request.
    let (mut roff, mut is_code) = ("\\&".to_owned(), false);
    for character in text.chars() {
        match character {
            '`' => {
                is_code = !is_code;
                roff += if is_code { "\\fB" } else { "\\fR" };
            }
            '\\' => roff += "\\e",
            // By default, groff may print these characters in typographic forms, which TOML does not accept.
            '-' => roff += "\\-",
            '\'' => roff += "\\(aq",
            _ if character.is_ascii() => roff.push(character),
            _ => roff += &format!("\\[u{:04X}]", u32::from(character)),
        }
    }
    roff + "\n"
}

/// Replaces each link with its text. A link to another page also keeps the name of that page.
fn without_links(markdown: &str) -> String {
    let (mut text, mut rest) = (String::new(), markdown);
    while let Some((before, after)) = rest.split_once("](")
        && let Some((start, label)) = before.rsplit_once('[')
        && let Some((target, end)) = after.split_once(')')
    {
        text.extend([start, label]);
        let page = target.split('#').next().unwrap_or_default();
        if !page.is_empty() {
            let page = page.strip_prefix("../").map_or(format!("reference/{page}"), str::to_owned);
            text += &format!(" ({page})");
        }
        rest = end;
    }
    text + rest
}
