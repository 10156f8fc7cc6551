//! Great-circle distances in whole km, computed identically on every node.
//!
//! The code uses only `+ - * /` and `sqrt` on `f64`, because IEEE 754 specifies their results to the last bit, whereas
//! `sin`, `cos` and `asin` can differ between math libraries. Angles are range-reduced as integers. The Taylor series
//! are then accurate to about 1e-15, far better than the half km that rounding requires.

use crate::location::point::Point;
use std::hint::select_unpredictable;

/// The mean radius of the Earth in km (IUGG).
const EARTH_RADIUS_KM: f64 = 6371.0088;

/// Taylor series coefficients, in powers of x squared. The sine and cosine series are used up to pi/4 and the arcsine
/// series up to pi/16. The first omitted term is below 1e-16.
const SINE: [f64; 9] = [
    1.0,
    -1.0 / 6.0,
    1.0 / 120.0,
    -1.0 / 5_040.0,
    1.0 / 362_880.0,
    -1.0 / 39_916_800.0,
    1.0 / 6_227_020_800.0,
    -1.0 / 1_307_674_368_000.0,
    1.0 / 355_687_428_096_000.0,
];
const COSINE: [f64; 9] = [
    1.0,
    -1.0 / 2.0,
    1.0 / 24.0,
    -1.0 / 720.0,
    1.0 / 40_320.0,
    -1.0 / 3_628_800.0,
    1.0 / 479_001_600.0,
    -1.0 / 87_178_291_200.0,
    1.0 / 20_922_789_888_000.0,
];
const ARCSINE: [f64; 10] = [
    1.0,
    1.0 / 6.0,
    3.0 / 40.0,
    5.0 / 112.0,
    35.0 / 1_152.0,
    63.0 / 2_816.0,
    231.0 / 13_312.0,
    143.0 / 10_240.0,
    6_435.0 / 557_056.0,
    12_155.0 / 1_245_184.0,
];

/// Number of distances that [`km_to_each`] computes at once.
const BATCH: usize = 8;

/// A full circle and a quarter circle, in units of 1e-4 degrees.
const CIRCLE_E4: i64 = 3_600_000;
const QUARTER_E4: i64 = CIRCLE_E4 / 4;

/// Returns the great-circle distance in whole km, from 0 to 20,015.
#[must_use]
pub fn km(a: Point, b: Point) -> u32 {
    let [km] = distances(a, [b]);
    km
}

/// Returns the distance from `from` to each point, exactly as [`km`] does, but faster. Does not allocate.
pub fn km_to_each(from: Point, to: impl IntoIterator<Item = Point>) -> impl Iterator<Item = u32> {
    let mut to = to.into_iter();
    let batches = std::iter::from_fn(move || {
        let mut points = [from; BATCH];
        let count = points.iter_mut().zip(&mut to).map(|(slot, point)| *slot = point).count();
        (count > 0).then(|| distances(from, points).into_iter().take(count))
    });
    batches.flatten()
}

/// Computes several distances step by step, so that the processor can work on all of them at once.
fn distances<const N: usize>(from: Point, to: [Point; N]) -> [u32; N] {
    // The haversine formula is well-conditioned for nearby points, where precision matters most for ranking regions.
    let (lat, lon) = (i64::from(from.lat_e4), i64::from(from.lon_e4));
    let half_lat = sines(to.map(|to| lat - i64::from(to.lat_e4)), CIRCLE_E4 * 2);
    let half_lon = sines(to.map(|to| lon - i64::from(to.lon_e4)), CIRCLE_E4 * 2);
    let [cosine] = sines([QUARTER_E4 + lat], CIRCLE_E4);
    let mut roots = sines(to.map(|to| QUARTER_E4 + i64::from(to.lat_e4)), CIRCLE_E4);
    for ((root, half_lat), half_lon) in roots.iter_mut().zip(half_lat).zip(half_lon) {
        let h = half_lat * half_lat + cosine * *root * half_lon * half_lon;
        *root = if h > 1.0 { 1.0 } else { h }.sqrt();
    }
    arcsines(roots).map(|angle| (2.0 * EARTH_RADIUS_KM * angle + 0.5) as u32)
}

/// Scales a distance by a region's `bias`. A positive bias attracts more clients, and a negative bias fewer.
///
/// The formulas are those of Route 53: `d * (1 - bias / 100)` for a positive bias and `d / (1 + bias / 100)` for a
/// negative bias. The bias is clamped to the range -99 to 99.
#[must_use]
pub fn biased_km(km: u32, bias: i8) -> u32 {
    let bias = i64::from(bias.clamp(-99, 99));
    let km = i64::from(km);
    let biased = if bias >= 0 {
        (km * (100 - bias) + 50) / 100
    } else {
        (km * 100 + (100 + bias) / 2) / (100 + bias)
    };
    u32::try_from(biased).unwrap_or(u32::MAX)
}

/// Returns the sine of each angle, where a full circle has `circle` units. `circle` must be a multiple of 8.
#[inline(always)] // With a constant `circle`, the divisions disappear.
fn sines<const N: usize>(angles: [i64; N], circle: i64) -> [f64; N] {
    let mut sines = [0.0; N];
    for (sine, angle) in sines.iter_mut().zip(angles) {
        // The angles of clients are random, so branches would often be mispredicted.
        let angle = angle.rem_euclid(circle);
        let is_negative = angle >= circle / 2;
        let angle = select_unpredictable(is_negative, angle - circle / 2, angle);
        let angle = angle.min(circle / 2 - angle);
        let x = angle.min(circle / 4 - angle) as f64 * (std::f64::consts::TAU / circle as f64);
        let (factor, terms) = select_unpredictable(
            angle <= circle / 8,
            (x.to_bits(), &SINE),
            (1_f64.to_bits(), &COSINE),
        );
        *sine = f64::from_bits(factor | u64::from(is_negative) << 63) * series(x * x, terms);
    }
    sines
}

#[inline(always)]
fn series<const N: usize>(square: f64, terms: &[f64; N]) -> f64 {
    // Unlike `reduce`, this loop is always inlined and unrolled.
    let Some((&(mut sum), others)) = terms.split_last() else { return 0.0 };
    for term in others.iter().rev() {
        sum = sum * square + term;
    }
    sum
}

/// Returns the arcsine of each value in 0..=1. Halves the angle three times, so that the series is evaluated at pi/16
/// or less.
#[inline(always)]
fn arcsines<const N: usize>(mut values: [f64; N]) -> [f64; N] {
    for _ in 0..3 {
        for x in &mut values {
            *x /= (2.0 * (1.0 + (1.0 - *x * *x).sqrt())).sqrt();
        }
    }
    for x in &mut values {
        *x = 8.0 * *x * series(*x * *x, &ARCSINE);
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at(lat: f64, lon: f64) -> Point {
        Point::from_degrees(lat, lon).unwrap()
    }

    #[test]
    fn distances_between_known_points() {
        let (london, paris) = (at(51.5074, -0.1278), at(48.8566, 2.3522));
        let (new_york, tokyo) = (at(40.7128, -74.0060), at(35.6762, 139.6503));
        let (sydney, auckland) = (at(-33.8688, 151.2093), at(-36.8509, 174.7645));
        let table = [
            (london, paris, 344),
            (london, new_york, 5570),
            (tokyo, new_york, 10_852),
            (sydney, auckland, 2156),
            (at(0.0, 0.0), at(0.0, 180.0), 20_015),
            (at(90.0, 0.0), at(-90.0, 77.0), 20_015),
            (at(0.0, 179.5), at(0.0, -179.5), 111),
            (at(0.0, 0.0), at(0.0, 90.0), 10_008),
            (london, london, 0),
        ];
        for (a, b, expected) in table {
            assert_eq!(km(a, b), expected, "{a:?} {b:?}");
            assert_eq!(km(b, a), expected);
        }
    }

    /// Nodes of different versions must rank alike, so no distance may ever change.
    #[test]
    fn a_million_distances_are_those_of_released_versions() {
        let point = |n: i64| Point {
            lat_e4: (n * 7_919_311 % 1_800_001 - 900_000) as i32,
            lon_e4: (n * 104_729_131 % 3_600_001 - 1_800_000) as i32,
        };
        let mix = |sum: u64, km: u32| sum.wrapping_mul(31).wrapping_add(km.into());
        let (mut single, mut batched) = (0, 0);
        for from in 0..1_000 {
            let to = (0..1_001).map(|n| point(from * 1_000 + n));
            single = to.clone().map(|to| km(point(from), to)).fold(single, mix);
            batched = km_to_each(point(from), to).fold(batched, mix);
        }
        assert_eq!([single, batched], [17_526_063_166_439_368_132; 2]);
    }

    #[test]
    fn bias_matches_route_53() {
        let table = [(1000, 0, 1000), (1000, 50, 500), (1000, -50, 2000), (1000, 99, 10)];
        for (km, bias, expected) in table {
            assert_eq!(biased_km(km, bias), expected);
        }
        assert_eq!(biased_km(20_015, -99), 2_001_500);
        assert_eq!(biased_km(20_015, i8::MIN), 2_001_500);
        assert_eq!(biased_km(100, i8::MAX), 1);
        assert_eq!(biased_km(10, -30), 14);
    }

    prop_compose! {
        fn point()(lat_e4 in -900_000..=900_000i32, lon_e4 in -1_800_000..=1_800_000i32) -> Point {
            Point { lat_e4, lon_e4 }
        }
    }

    proptest! {
        #[test]
        fn distance_matches_std_trigonometry(a in point(), b in point()) {
            let (la, lb) = (a.lat().to_radians(), b.lat().to_radians());
            let half_lat = ((la - lb) / 2.0).sin();
            let half_lon = ((a.lon() - b.lon()).to_radians() / 2.0).sin();
            let h = half_lat * half_lat + la.cos() * lb.cos() * half_lon * half_lon;
            let expected = 2.0 * EARTH_RADIUS_KM * h.min(1.0).sqrt().asin();
            prop_assert!((f64::from(km(a, b)) - expected).abs() < 0.5 + 1e-6);
        }

        #[test]
        fn sines_are_exact_to_1e_15(angle in -7_200_000..=7_200_000i64) {
            prop_assert!((sines([angle], CIRCLE_E4)[0] - (angle as f64 / 10_000.0).to_radians().sin()).abs() < 4e-15);
        }
    }
}
