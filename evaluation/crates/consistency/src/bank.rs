//! Transfers move money between accounts, so every read of all accounts must find the same total.

use crate::{
    CheckError, Options,
    findings::Findings,
    object::Object,
    value::{brief, integer},
};

pub(crate) fn check(object: &Object, options: &Options, findings: &mut Findings) -> Result<(), CheckError> {
    // The total, and the read that it is from.
    let mut expected = options.total.map(|total| (i128::from(total), None));
    for &op in &object.ops {
        if object.f(op) == "transfer" {
            let transfer = object.argument(op);
            if ["from", "to", "amount"].iter().any(|field| transfer.get(field).is_none()) {
                return Err(object.error(op, "a transfer needs `from`, `to` and `amount`"));
            }
            continue;
        }
        if !op.is_ok() {
            continue;
        }
        let result = object.result(op);
        let misshapen = || object.error(op, "a read must return a map from accounts to integer balances");
        let (mut total, mut negative, mut missing) = (0, None, None);
        for (account, balance) in result.as_object().ok_or_else(misshapen)? {
            if balance.is_null() {
                missing = Some(account);
                continue;
            }
            let balance = integer(balance).ok_or_else(misshapen)?;
            total += i128::from(balance);
            if balance < 0 && !options.negative_balances {
                negative = Some((account, balance));
            }
        }
        findings.checked += 1;
        if let Some((account, balance)) = negative {
            findings.add_wrong("negative balance", object, op, || {
                (format!("Account {} has a balance of {balance}.", brief(account)), vec![object.show(op)])
            });
        }
        if let Some(account) = missing {
            findings.add_wrong("missing balance", object, op, || {
                (format!("Account {} has no balance.", brief(account)), vec![object.show(op)])
            });
            continue;
        }
        let (expected, first) = *expected.get_or_insert((total, Some(op)));
        if total != expected {
            findings.add_wrong("wrong total", object, op, || {
                let source = if first.is_some() { " as in the first read" } else { "" };
                let why = format!("The balances add up to {total}, not to {expected}{source}.");
                (why, first.into_iter().chain([op]).map(|op| object.show(op)).collect())
            });
        }
    }
    Ok(())
}
