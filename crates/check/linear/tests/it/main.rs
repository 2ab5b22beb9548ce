//! The models and their monitors, against searches of every order.

mod checked;
mod monitors;
