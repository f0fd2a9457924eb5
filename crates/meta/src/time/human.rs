//! Ages as kubectl prints them: at most two units, and larger units for higher ages.

use super::Duration;

/// Such as `5s`, `3m20s`, `2d3h` or `5y12d`, and `<invalid>` for a time more than a second in the future.
pub fn human_duration(duration: Duration) -> String {
    let seconds = duration.seconds();
    let minutes = seconds / 60;
    let hours = seconds / 3_600;
    let days = hours / 24;
    let years = hours / 24 / 365;

    match seconds {
        ..-1 => "<invalid>".to_owned(),
        -1 => "0s".to_owned(),
        0..120 => format!("{seconds}s"),
        _ if minutes < 10 => pair(minutes, "m", seconds % 60, "s"),
        _ if minutes < 180 => format!("{minutes}m"),
        _ if hours < 8 => pair(hours, "h", minutes % 60, "m"),
        _ if hours < 48 => format!("{hours}h"),
        _ if days < 8 => pair(days, "d", hours % 24, "h"),
        _ if years < 2 => format!("{days}d"),
        _ if years < 8 => pair(years, "y", days % 365, "d"),
        _ => format!("{years}y"),
    }
}

fn pair(large: i64, large_unit: &str, small: i64, small_unit: &str) -> String {
    match small {
        0 => format!("{large}{large_unit}"),
        _ => format!("{large}{large_unit}{small}{small_unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_match_kubectl() {
        let minute = 60;
        let hour = 3_600;
        let day = 86_400;
        let year = 365 * 86_400;

        for (seconds, expected) in [
            (-2, "<invalid>"),
            (-1, "0s"),
            (0, "0s"),
            (119, "119s"),
            (2 * minute, "2m"),
            (3 * minute + 20, "3m20s"),
            (10 * minute + 1, "10m"),
            (179 * minute + 59, "179m"),
            (3 * hour, "3h"),
            (7 * hour + 59 * minute, "7h59m"),
            (8 * hour + minute, "8h"),
            (47 * hour, "47h"),
            (2 * day + 3 * hour, "2d3h"),
            (8 * day + hour, "8d"),
            (2 * year - 1, "729d"),
            (2 * year, "2y"),
            (5 * year + 12 * day, "5y12d"),
            (8 * year + 12 * day, "8y"),
        ] {
            let duration = Duration::from_seconds(seconds).unwrap();
            assert_eq!(human_duration(duration), expected);
        }
        assert_eq!(human_duration(Duration::from_nanos(-1)), "0s");
    }
}
