//! Protobuf's wire format: numbered fields, whose types only the reader knows.

use super::Error;

const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const DELIMITED: u64 = 2;
const FIXED_32: u64 = 5;

/// The value of one field.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wire<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl Wire<'_> {
    /// Appends the field with this number.
    pub(super) fn write(self, number: u64, out: &mut Vec<u8>) {
        match self {
            Wire::Number(value) => {
                write_varint(number << 3 | VARINT, out);
                write_varint(value, out);
            }
            Wire::Bytes(bytes) => {
                write_varint(number << 3 | DELIMITED, out);
                write_varint(bytes.len() as u64, out);
                out.extend_from_slice(bytes);
            }
        }
    }
}

/// The fields of a message, with their numbers.
pub(super) fn fields(mut message: &[u8]) -> Result<Vec<(u64, Wire<'_>)>, Error> {
    let mut fields = Vec::new();

    while !message.is_empty() {
        let key = read_varint(&mut message)?;
        let value = match key & 7 {
            VARINT => Wire::Number(read_varint(&mut message)?),
            FIXED_64 => Wire::Bytes(take(&mut message, 8)?),
            FIXED_32 => Wire::Bytes(take(&mut message, 4)?),
            DELIMITED => {
                let length = read_varint(&mut message)?;
                Wire::Bytes(take(&mut message, length)?)
            }
            _ => return Err(Error::Malformed),
        };
        fields.push((key >> 3, value));
    }
    Ok(fields)
}

/// The bytes of the field with this number; none if it is missing.
pub(super) fn bytes_of(message: &[u8], number: u64) -> Result<&[u8], Error> {
    match fields(message)?.into_iter().rfind(|(found, _)| *found == number) {
        Some((_, Wire::Bytes(bytes))) => Ok(bytes),
        Some((_, Wire::Number(_))) => Err(Error::Malformed),
        None => Ok(&[]),
    }
}

fn take<'a>(input: &mut &'a [u8], length: u64) -> Result<&'a [u8], Error> {
    let length = usize::try_from(length).map_err(|_| Error::Malformed)?;

    input.split_off(..length).ok_or(Error::Malformed)
}

fn read_varint(input: &mut &[u8]) -> Result<u64, Error> {
    let mut value = 0;

    for shift in (0..u64::BITS).step_by(7) {
        let byte = take(input, 1)?[0];
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err(Error::Malformed)
}

fn write_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}
