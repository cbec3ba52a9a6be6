//! Measures the nesting depth of TOML text in one non-recursive pass, before the text reaches the parser.

use crate::base::Collect;

/// Maximum nesting depth of tables and arrays; a scenario needs six levels. Each bracket, each segment of a dotted key
/// and each segment of a table header counts as one.
pub const MAX_DEPTH: usize = 64;

/// Returns the byte offset at which the nesting first exceeds [`MAX_DEPTH`], if it does.
pub(super) fn excess_nesting_offset(text: &str) -> Option<usize> {
    let mut scan = TomlNestingScanner::new(text.as_bytes());
    while let Some(at) = scan.next_token() {
        if scan.depth() > MAX_DEPTH {
            return Some(at);
        }
    }
    None
}

/// For each byte offset in `byte_offsets` (ascending), returns the offset of the innermost bracket or brace still open
/// there.
pub(super) fn enclosing_bracket_offsets(
    text: &str,
    byte_offsets: impl IntoIterator<Item = usize>,
) -> Vec<Option<usize>> {
    let mut scan = TomlNestingScanner::new(text.as_bytes());
    let mut open = None;
    let mut answer = |until: usize| {
        while scan.offset < until && scan.next_token().is_some() {
            if scan.offset <= until {
                open = scan.open_levels.last().map(|level| level.start_offset);
            }
        }
        open
    };
    byte_offsets.into_iter().map(&mut answer).collect_vec()
}

/// One nesting level: an unclosed bracket or brace, or the top level of the document.
#[derive(Clone, Copy, Default)]
struct TomlNestingLevel {
    start_offset: usize,
    closing_byte: u8,
    key_dot_count: usize,
    /// True after `=` and anywhere in an array, where dots are decimal points and not key separators.
    in_value: bool,
}

struct TomlNestingScanner<'a> {
    bytes: &'a [u8],
    offset: usize,
    top_level: TomlNestingLevel,
    open_levels: Vec<TomlNestingLevel>,
    key_dot_count: usize,
    header_depth: usize,
    in_header: bool,
    line_is_blank: bool,
}

impl<'a> TomlNestingScanner<'a> {
    fn new(bytes: &'a [u8]) -> TomlNestingScanner<'a> {
        TomlNestingScanner {
            bytes,
            offset: 0,
            top_level: TomlNestingLevel::default(),
            open_levels: Vec::new(),
            key_dot_count: 0,
            header_depth: 0,
            in_header: false,
            line_is_blank: true,
        }
    }

    fn depth(&self) -> usize {
        self.header_depth + self.open_levels.len() + self.key_dot_count
    }

    fn next_token(&mut self) -> Option<usize> {
        let at = self.offset;
        let byte = *self.bytes.get(at)?;
        self.offset += 1;
        match byte {
            b' ' | b'\t' | b'\r' => return Some(at),
            b'\n' => self.handle_end_of_line(),
            b'#' => self.skip_until(|b| b == b'\n'),
            b'"' | b'\'' => self.skip_string(byte),
            b'[' if self.open_levels.is_empty() && self.line_is_blank => self.start_table_header(),
            b'[' | b'{' if !self.in_header => {
                let closing_byte = if byte == b'[' { b']' } else { b'}' };
                let level =
                    TomlNestingLevel { start_offset: at, closing_byte, key_dot_count: 0, in_value: byte == b'[' };
                self.open_levels.push(level);
            }
            b']' | b'}' if self.open_levels.last().is_some_and(|level| level.closing_byte == byte) => {
                self.handle_end_of_key();
                self.open_levels.pop();
            }
            b'.' if self.in_header => self.header_depth += 1,
            b'.' if !self.current_level().in_value => {
                self.current_level().key_dot_count += 1;
                self.key_dot_count += 1;
            }
            b'=' => self.current_level().in_value = true,
            b',' => self.handle_end_of_key(),
            b'[' | b'{' | b']' | b'}' | b'.' => {}
            _ => self.skip_until(|b| b" \t\r\n#.=,[]{}".contains(&b)),
        }
        if byte != b'\n' {
            self.line_is_blank = false;
        }
        Some(at)
    }

    fn current_level(&mut self) -> &mut TomlNestingLevel {
        self.open_levels.last_mut().unwrap_or(&mut self.top_level)
    }

    fn handle_end_of_key(&mut self) {
        let level = self.current_level();
        let dots = std::mem::take(&mut level.key_dot_count);
        level.in_value = level.closing_byte == b']';
        self.key_dot_count -= dots;
    }

    fn handle_end_of_line(&mut self) {
        if self.open_levels.is_empty() {
            self.handle_end_of_key();
            self.in_header = false;
            self.line_is_blank = true;
        }
    }

    fn start_table_header(&mut self) {
        self.in_header = true;
        self.header_depth = 1;
        if self.bytes.get(self.offset) == Some(&b'[') {
            self.offset += 1;
            self.header_depth = 2;
        }
    }

    fn skip_until(&mut self, is_stop_byte: impl Fn(u8) -> bool) {
        let rest = &self.bytes[self.offset..];
        self.offset += rest.iter().position(|&b| is_stop_byte(b)).unwrap_or(rest.len());
    }

    /// Skips any of TOML's four kinds of string. As in the parser's error recovery, an unterminated string ends at the
    /// end of the line, or at the end of the text if it is a multi-line string.
    fn skip_string(&mut self, quote: u8) {
        let escapes = quote == b'"';
        if self.bytes[self.offset..].starts_with(&[quote, quote]) {
            self.offset += 2;
            while self.offset < self.bytes.len() {
                if escapes && self.bytes[self.offset] == b'\\' {
                    self.offset += 2;
                } else if self.bytes[self.offset..].starts_with(&[quote, quote, quote]) {
                    self.offset += 3;
                    // A TOML multi-line string may end with up to five quotes, the first two of which are part of its
                    // text.
                    for _ in 0..2 {
                        self.offset += usize::from(self.bytes.get(self.offset) == Some(&quote));
                    }
                    return;
                } else {
                    self.offset += 1;
                }
            }
            self.offset = self.bytes.len();
            return;
        }
        while let Some(&byte) = self.bytes.get(self.offset).filter(|&&byte| byte != b'\n') {
            self.offset += 1;
            let escaped = self.bytes.get(self.offset);
            if byte == quote {
                return;
            } else if escapes && byte == b'\\' && matches!(escaped, Some(b'\\' | b'"')) {
                self.offset += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_dotted_keys_and_headers_all_add_nesting_depth() {
        let arrays = |n: usize| format!("a = {}{}", "[".repeat(n), "]".repeat(n));
        assert_eq!(excess_nesting_offset(&arrays(MAX_DEPTH)), None);
        assert_eq!(excess_nesting_offset(&arrays(MAX_DEPTH + 1)), Some(4 + MAX_DEPTH));
        let keys = |n: usize| format!("{}a = 1", "a.".repeat(n));
        assert_eq!(excess_nesting_offset(&keys(MAX_DEPTH)), None);
        assert_eq!(excess_nesting_offset(&keys(MAX_DEPTH + 1)), Some(2 * MAX_DEPTH + 1));
        let header = |n: usize| format!("[{}a]\nb.c = {{ d.e = [[1]] }}", "a.".repeat(n));
        assert_eq!(excess_nesting_offset(&header(MAX_DEPTH - 6)), None);
        assert!(excess_nesting_offset(&header(MAX_DEPTH - 5)).is_some());
    }

    #[test]
    fn strings_comments_and_numbers_do_not_nest() {
        let many = "[{.".repeat(200);
        for text in [
            format!("a = \"{many}\""),
            format!("a = \"\\\"{many}\\\\\""),
            format!("a = '{many}'"),
            format!("a = \"\"\"\n{many}\n\\\"\"\" \"\"\"\"\""),
            format!("a = '''{many}'''''"),
            format!("# {many}\na = 1"),
            format!("a = [{}]", "1.5, ".repeat(200)),
            "a.b = 1\n".repeat(200),
            "[a.b]\nc.d = 1.5\n".repeat(200),
            "a = { b.c = 1.5 }\n".repeat(200),
        ] {
            assert_eq!(excess_nesting_offset(&text), None, "{text}");
        }
    }

    #[test]
    fn the_innermost_unclosed_bracket_is_located() {
        let text = "a = [1]\nb = [1, { c = [2] \nd = 3";
        assert_eq!(enclosing_bracket_offsets(text, [8, 16, text.len()]), [None, Some(12), Some(16)]);
    }
}
