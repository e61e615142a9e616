//! The attribute of `test-support`. Attributes need a crate of their own.

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Makes an `async fn` a test that runs on a simulated clock; see `test_support::simulate`.
#[proc_macro_attribute]
pub fn simulated(_: TokenStream, function: TokenStream) -> TokenStream {
    let code = |text: &str| text.parse::<TokenStream>().expect("it is valid Rust");
    let is_async = |token: &TokenTree| matches!(token, TokenTree::Ident(word) if word.to_string() == "async");
    let mut signature: Vec<TokenTree> = function.into_iter().filter(|token| !is_async(token)).collect();
    let future = code("async").into_iter().chain(signature.pop()).collect();
    let argument = Group::new(Delimiter::Parenthesis, future).into();
    let call = code("::test_support::simulate").into_iter().chain([argument]).collect();
    code("#[test]").into_iter().chain(signature).chain([Group::new(Delimiter::Brace, call).into()]).collect()
}
