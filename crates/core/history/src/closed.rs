//! The enums that programs may match in full, so they never gain a variant. Each is a part of an enum that can grow.

use crate::fault::{FaultDomain, FaultType};
use crate::formats::FileFormat;
use serde::{Deserialize, Serialize};

macro_rules! closed {
    ($(#[$attribute:meta])* $name:ident in $all:ident { $($variant:ident),* }) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $(
                #[doc = concat!("[`", stringify!($all), "::", stringify!($variant), "`].")]
                $variant,
            )*
        }

        impl From<$name> for $all {
            fn from(one: $name) -> Self {
                match one {
                    $($name::$variant => Self::$variant,)*
                }
            }
        }

        impl $name {
            pub(crate) fn of(any: $all) -> Option<Self> {
                [$(Self::$variant),*].into_iter().find(|one| $all::from(*one) == any)
            }

            /// Its name in every interface.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                $all::from(self).as_str()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl std::str::FromStr for $name {
            type Err = String;

            fn from_str(name: &str) -> Result<Self, String> {
                Self::of(name.parse()?).ok_or_else(|| format!("only {} has {name:?}", stringify!($all)))
            }
        }
    };
}

closed! {
    /// The formats of release 0.3.0. [`FileFormat`] has these and all later ones.
    Format in FileFormat {
        Jsonl, JepsenEdn, JepsenTxt, ElleJson, PorcupineKv, JepsenLog, EtcdLog, EtcdReport,
        Intervals, KnossosEdn, TxnText, Verifiable, Parquet
    }
}

impl Format {
    /// All of them.
    pub const ALL: [Self; 13] = [
        Self::Jsonl,
        Self::JepsenEdn,
        Self::JepsenTxt,
        Self::ElleJson,
        Self::PorcupineKv,
        Self::JepsenLog,
        Self::EtcdLog,
        Self::EtcdReport,
        Self::Intervals,
        Self::KnossosEdn,
        Self::TxnText,
        Self::Verifiable,
        Self::Parquet,
    ];
}

closed! {
    /// The faults of release 0.3.0. [`FaultType`] has these and all later ones.
    #[derive(Serialize, Deserialize)]
    #[serde(into = "&'static str", try_from = "String")]
    FaultKind in FaultType {
        Start, Stop, Kill, Pause, Resume, Restart, LoseTail, BitFlip, Partition, Isolate,
        OneWayIn, OneWayOut, Halves, Ring, Loss, Delay, Reorder, Bandwidth, DropRequest,
        DropResponse, HoldRequest, HoldResponse, DuplicateRequest, ForgeResponse, CutFetch,
        DiskFull, DiskSlow, DiskError, ClockSkew, Noop, KillAll, RollingRestart, IsolateLeader
    }
}

impl FaultKind {
    /// Those of [`FaultType::BREAKING`].
    pub const BREAKING: [Self; 27] = [
        Self::Stop,
        Self::Kill,
        Self::Pause,
        Self::Restart,
        Self::LoseTail,
        Self::BitFlip,
        Self::Partition,
        Self::Isolate,
        Self::OneWayIn,
        Self::OneWayOut,
        Self::Halves,
        Self::Ring,
        Self::Loss,
        Self::Delay,
        Self::Reorder,
        Self::Bandwidth,
        Self::DropRequest,
        Self::DropResponse,
        Self::HoldRequest,
        Self::HoldResponse,
        Self::DuplicateRequest,
        Self::ForgeResponse,
        Self::CutFetch,
        Self::DiskFull,
        Self::DiskSlow,
        Self::DiskError,
        Self::ClockSkew,
    ];

    /// As [`FaultType::injection`].
    #[must_use]
    pub fn injection(self) -> Option<Self> {
        FaultType::from(self).injection().and_then(Self::of)
    }

    /// As [`FaultType::takes_down`].
    #[must_use]
    pub fn takes_down(self) -> bool {
        FaultType::from(self).takes_down()
    }

    /// As [`FaultType::takes_data`].
    #[must_use]
    pub fn takes_data(self) -> bool {
        FaultType::from(self).takes_data()
    }

    /// As [`FaultType::domain`].
    #[must_use]
    pub fn domain(self) -> FaultDomain {
        FaultType::from(self).domain()
    }
}

impl From<FaultKind> for &'static str {
    fn from(kind: FaultKind) -> Self {
        kind.as_str()
    }
}

impl TryFrom<String> for FaultKind {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse()
    }
}
