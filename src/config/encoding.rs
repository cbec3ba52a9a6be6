//! Detects UTF-16 text, which `>` writes in Windows PowerShell, and files that are not text at all.

/// Magic numbers of binary formats that users may pass by mistake, each with a description.
const BINARY_FILE_SIGNATURES: [(&[u8], &str); 5] = [
    (b"PK\x03\x04", "a zip archive"),
    (b"\x1f\x8b", "a gzip archive"),
    (b"%PDF-", "a PDF"),
    (b"\x89PNG", "a PNG image"),
    (b"\x7fELF", "an executable"),
];

/// Number of leading bytes that are scanned to detect a binary file.
const BINARY_SNIFF_BYTES: usize = 4096;

/// Detects UTF-16 from a byte order mark or the pattern of zero bytes. Returns whether it is big-endian, or `None` if
/// the bytes are not UTF-16.
fn utf16_is_big_endian(bytes: &[u8]) -> Option<bool> {
    match bytes {
        [0xff, 0xfe, ..] => Some(false),
        [0xfe, 0xff, ..] => Some(true),
        // Without a byte order mark, assume that the text starts with ASCII. In UTF-16, every second byte is then zero.
        [0, first, 0, second, ..] if *first != 0 && *second != 0 => Some(true),
        [first, 0, second, 0, ..] if *first != 0 && *second != 0 => Some(false),
        _ => None,
    }
}

/// Decodes the bytes if they look like UTF-16. `None` means that the caller should try UTF-8.
pub fn utf16(bytes: &[u8]) -> Option<String> {
    let big = utf16_is_big_endian(bytes)?;
    let unit =
        |pair: &[u8]| if big { u16::from_be_bytes([pair[0], pair[1]]) } else { u16::from_le_bytes([pair[0], pair[1]]) };
    Some(char::decode_utf16(bytes.chunks_exact(2).map(unit)).map(|c| c.unwrap_or('\u{fffd}')).collect())
}

/// Returns an error message and help text if the bytes, already known not to be UTF-16, are a binary file.
///
/// Text with a stray invalid byte gives `None`, so that the caller can report that byte's location.
pub fn binary_file_error(bytes: &[u8]) -> Option<(String, &'static str)> {
    if let Some((_, what)) = BINARY_FILE_SIGNATURES.iter().find(|(begin, _)| bytes.starts_with(begin)) {
        let help = "provide a plain text file; if this is an archive, extract it first";
        return Some((format!("the file is {what}, not a text file"), help));
    }
    let begin = &bytes[..bytes.len().min(BINARY_SNIFF_BYTES)];
    let controls = begin.iter().filter(|byte| **byte < 0x20 && !byte.is_ascii_whitespace()).count();
    let is_binary = controls * 8 > begin.len() || (begin.contains(&0) && std::str::from_utf8(bytes).is_err());
    is_binary.then(|| ("the file is binary, not text".to_owned(), "provide a UTF-8 text file"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_is_decoded_in_both_byte_orders_with_and_without_a_bom() {
        let text = "kind: Größe\r\n";
        let units: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        for bytes in [&little, &big] {
            assert_eq!(utf16(bytes).as_deref(), Some(text));
        }
        let marked = [&[0xff, 0xfe][..], &little].concat();
        assert_eq!(utf16(&marked).as_deref(), Some("\u{feff}kind: Größe\r\n"));
        assert_eq!(utf16("kind: x".as_bytes()), None);
        assert_eq!(utf16(b""), None);
    }

    #[test]
    fn binary_formats_are_identified_but_text_with_a_stray_byte_is_not() {
        let said = |bytes: &[u8]| binary_file_error(bytes).map(|(what, _)| what);
        assert!(said(b"PK\x03\x04\x14\0\0\0plan.toml").is_some_and(|what| what.contains("a zip archive")));
        assert!(
            said(b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\0\0\0\0")
                .is_some_and(|what| what == "the file is binary, not text")
        );
        for text in [&b"schema\0 = 1"[..], b"name = \"M\xfcnchen\"", b"a = \"\x1b[1m\"\r\n", b"", b"# 1"] {
            assert_eq!(said(text), None, "{text:?}");
        }
    }
}
