//! Java's `sasl.jaas.config`: a login module, its flag, and `name=value` options up to a semicolon.

use super::unsupported;
use std::collections::BTreeMap;

/// The property's name.
pub(super) const JAAS: &str = "sasl.jaas.config";

/// The properties that say the same as a login module's options. No error quotes the text, which has a secret.
pub(super) fn properties(text: &str) -> Result<BTreeMap<String, String>, String> {
    let wrong = |why: &str| unsupported(JAAS, why);
    let words = words(text).ok_or_else(|| wrong("a quotation mark is not closed"))?;
    let is_option = |three: &&[Word]| matches!(three, [Word::Text(_), Word::Equals, Word::Text(_)]);
    let options =
        words.windows(3).filter(is_option).map(|three| (three[0].text(), three[2].text()));
    let options: BTreeMap<&str, &str> = options.collect();
    let module = words.first().and_then(|word| word.text().rsplit('.').next());
    let names: &[(&str, &str)] = match module.unwrap_or_default() {
        _ if options.get("tokenauth") == Some(&"true") => {
            return Err(wrong("delegation tokens are not supported"));
        }
        "PlainLoginModule" | "ScramLoginModule" => {
            if let Some(name) =
                ["username", "password"].iter().find(|name| !options.contains_key(*name))
            {
                return Err(wrong(&format!("it has no {name}=\"…\"")));
            }
            &[("username", "sasl.username"), ("password", "sasl.password")]
        }
        "OAuthBearerLoginModule" => &[
            ("clientId", "sasl.oauthbearer.client.id"),
            ("clientSecret", "sasl.oauthbearer.client.secret"),
            ("scope", "sasl.oauthbearer.scope"),
            // Strimzi's names.
            ("oauth.client.id", "sasl.oauthbearer.client.id"),
            ("oauth.client.secret", "sasl.oauthbearer.client.secret"),
            ("oauth.scope", "sasl.oauthbearer.scope"),
            ("oauth.token.endpoint.uri", "sasl.oauthbearer.token.endpoint.url"),
        ],
        // The mechanism decides whether these are needed, and its error says what to do.
        "Krb5LoginModule" | "IAMLoginModule" => &[],
        _ => {
            return Err(wrong(
                "only PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule are supported",
            ));
        }
    };
    let given =
        |(option, name): &(&str, &str)| Some(((*name).into(), (*options.get(option)?).into()));
    let file = options
        .get("oauth.access.token.location")
        .map(|path| ("sasl.oauthbearer.token.endpoint.url".into(), format!("file:{path}")));
    let extension = |(name, value): (&&str, &&str)| {
        Some(format!("{}={value}", name.strip_prefix("extension_")?))
    };
    let extensions = Vec::from_iter(options.iter().filter_map(extension)).join(",");
    let extensions =
        (!extensions.is_empty()).then(|| (super::token::EXTENSIONS.into(), extensions));
    Ok(names.iter().filter_map(given).chain(file).chain(extensions).collect())
}

enum Word {
    Text(String),
    Equals,
}

impl Word {
    fn text(&self) -> &str {
        match self {
            Word::Text(text) => text,
            Word::Equals => "",
        }
    }
}

/// Splits the text as Kafka's `JaasConfig` does. `None` if a quotation is not closed.
fn words(text: &str) -> Option<Vec<Word>> {
    let (mut all, mut rest) = (Vec::new(), text.chars().peekable());
    while let Some(first) = rest.next().filter(|c| *c != ';') {
        let mut word = String::new();
        match first {
            '=' => {
                all.push(Word::Equals);
                continue;
            }
            '"' | '\'' => loop {
                match rest.next()? {
                    '\\' => word.push(match rest.next()? {
                        'n' => '\n',
                        'r' => '\r',
                        't' => '\t',
                        other => other,
                    }),
                    c if c == first => break,
                    c => word.push(c),
                }
            },
            _ if first.is_whitespace() => continue,
            _ => {
                word.push(first);
                let goes_on = |c: &char| !c.is_whitespace() && !"=;\"'".contains(*c);
                word.extend(std::iter::from_fn(|| rest.next_if(goes_on)));
            }
        }
        all.push(Word::Text(word));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_may_be_spaced_quoted_and_escaped_as_in_java() {
        for (options, password) in [
            (r#"username="a" password="b";"#, "b"),
            ("username = 'a'\n password = 'b;c=d' ;", "b;c=d"),
            ("password=b username=a;", "b"),
            (r#"username="a" password="username=\"x\\";"#, r#"username="x\"#),
        ] {
            let all = properties(&format!("x.scram.ScramLoginModule required {options}")).unwrap();
            assert_eq!([&all["sasl.username"], &all["sasl.password"]], ["a", password]);
        }
    }

    #[test]
    fn extensions_become_the_property_of_librdkafka() {
        let all = properties("OAuthBearerLoginModule required extension_a='b' extension_c=d;");
        assert_eq!(all.unwrap()["sasl.oauthbearer.extensions"], "a=b,c=d");
    }

    #[test]
    fn what_is_wrong_is_named_without_the_secret() {
        for (text, why) in [
            ("PlainLoginModule required username=a password=\"hunter2;", "quotation"),
            ("PlainLoginModule required password=hunter2;", "no username"),
            ("ScramLoginModule required username=a password=hunter2 tokenauth=true;", "delegation"),
            ("hunter2", "only PlainLoginModule"),
        ] {
            let error = properties(text).unwrap_err();
            assert!(error.contains(why) && !error.contains("hunter2"), "{error}");
        }
    }
}
