//! What a reader of a stored history knows about the driver that its header names. Histories of earlier releases have only that name.

/// Where the title of a cluster in a report comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Title {
    /// The driver starts this one product.
    Product(&'static str),
    /// The cluster was already running, and Kafka's protocol does not tell what it is.
    Running,
    /// The name of a layout stands in the place of a version.
    Layout,
    /// The image of the first container.
    Image,
    /// The driver is named after its product.
    Driver,
}

/// The driver that recorded a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedDriver {
    /// How reports name its cluster.
    pub title: Title,
    /// Whether the version in the header is a release of Apache Kafka.
    pub is_apache_kafka: bool,
    /// Whether the logs of its nodes may come from a program that the user named.
    pub has_private_logs: bool,
}

impl RecordedDriver {
    /// The driver with this name.
    #[must_use]
    pub fn named(name: &str) -> RecordedDriver {
        let other =
            RecordedDriver { title: Title::Driver, is_apache_kafka: false, has_private_logs: true };
        let public = RecordedDriver { has_private_logs: false, ..other };
        match name {
            "testbed" => {
                RecordedDriver { title: Title::Product("Perjury's embedded cluster"), ..public }
            }
            "kafka" => RecordedDriver {
                title: Title::Product("Apache Kafka"),
                is_apache_kafka: true,
                ..public
            },
            "attach" => RecordedDriver { title: Title::Running, ..public },
            "command" => RecordedDriver { title: Title::Layout, ..other },
            "containers" => RecordedDriver { title: Title::Image, ..other },
            _ => other,
        }
    }
}

/// Rewrites a description that begins with a driver's name, such as `kafka 4.4.0`, for people: `Apache Kafka 4.4.0`.
#[must_use]
pub fn with_product_name(description: &str) -> String {
    let end = description.find([' ', ',']).unwrap_or(description.len());
    let (driver, rest) = description.split_at(end);
    match RecordedDriver::named(driver).title {
        Title::Product(product) => format!("{product}{rest}"),
        _ => description.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::with_product_name;

    #[test]
    fn only_a_driver_of_one_product_is_renamed() {
        assert_eq!(with_product_name("kafka 4.4.0, 3 nodes"), "Apache Kafka 4.4.0, 3 nodes");
        assert_eq!(with_product_name("testbed"), "Perjury's embedded cluster");
        assert_eq!(with_product_name("kafka-fork 1.0"), "kafka-fork 1.0");
    }
}
