//! The causes in applications, which their requests prove.

use super::{Cause, Example, Remedy, Source};

pub const ABORT_WITHOUT_REWIND: &Cause = &Cause {
    name: "abort-without-rewind",
    brief: "read on after an abort",
    harm: "The inputs of an aborted transaction never get their outputs.",
    remedy: Remedy::Advice("After an abort, seek to the committed offsets, or end the process."),
    example: Example::Told(
        "A transaction with offsets 0 to 19 fails and is aborted. The application continues reading at offset 20, and \
        commits 40.",
    ),
    source: Source::Application,
};

pub const COMMIT_BEFORE_FLUSH: &Cause = &Cause {
    name: "commit-before-flush",
    brief: "committed before a flush",
    harm: "A crash loses the outputs that are still in the producer's buffer.",
    remedy: Remedy::Advice(
        "Flush the producer before you commit. Check the result of every send too.",
    ),
    example: Example::Told(
        "The application sends the outputs for offsets 0 to 19, and commits offset 20 before they are acknowledged. It \
        is killed, and resumes at 20.",
    ),
    source: Source::Application,
};

pub const COMMIT_BEFORE_OUTPUT: &Cause = &Cause {
    name: "commit-before-output",
    brief: "committed before their output",
    harm: "A crash loses records whose offsets are committed. Perjury reports this cause when no trial showed whether \
        the commit came before the processing or only before the flush.",
    remedy: Remedy::Advice(
        "Commit only after you have processed the records and flushed the producer.",
    ),
    example: Example::Told(
        "The commit of offset 20 reaches the broker before the outputs for the earlier offsets. The application is \
        killed, and resumes at 20.",
    ),
    source: Source::Application,
};

pub const COMMIT_BEFORE_WORK: &Cause = &Cause {
    name: "commit-before-work",
    brief: "committed before the work",
    harm: "A crash loses the records that were fetched but not yet processed.",
    remedy: Remedy::Advice("Commit after the work, and only the offsets of records that are done."),
    example: Example::Told(
        "The application polls offsets 0 to 19, and commits offset 20 at once or by an automatic commit. It is killed, \
        and resumes at 20.",
    ),
    source: Source::Application,
};

pub const COMMIT_BEYOND_END: &Cause = &Cause {
    name: "commit-beyond-end",
    brief: "committed beyond the end of the log",
    harm: "A record that arrives while the application is stopped is skipped.",
    remedy: Remedy::Advice(
        "Commit the offset of the last record that you processed plus one, and no more.",
    ),
    example: Example::Told(
        "The partition ends at offset 20, and the application commits 21. After a restart it never reads the record at \
        offset 20.",
    ),
    source: Source::Application,
};

pub const COMMIT_ON_SHUTDOWN: &Cause = &Cause {
    name: "commit-on-shutdown",
    brief: "committed during shutdown",
    harm: "Every deployment may lose the records that are being processed.",
    remedy: Remedy::Advice(
        "Finish the current records and flush the producer before you close the consumer. If you abandon a record, \
        exit without committing it.",
    ),
    example: Example::Told(
        "At SIGTERM the application leaves its batch and closes its consumer, which commits the position after the \
        batch.",
    ),
    source: Source::Application,
};

pub const EFFECT_NOT_IDEMPOTENT: &Cause = &Cause {
    name: "effect-not-idempotent",
    brief: "the effect is not idempotent",
    harm: "A crash or a lost response repeats an effect outside Kafka.",
    remedy: Remedy::Advice(
        "Make the effect idempotent, for example with a unique key, or store the offsets in the same transaction as \
        the effect.",
    ),
    example: Example::Told(
        "The application inserts rows for offsets 0 to 19, and is killed before its commit. Its successor inserts them \
        again.",
    ),
    source: Source::Application,
};

pub const ENDS_AT_EVERY_START: &Cause = &Cause {
    name: "ends-at-every-start",
    brief: "it ends at every start",
    harm: "After one crash the application stays down until somebody repairs it.",
    remedy: Remedy::Advice(
        "Make the startup code handle whatever a crash leaves behind, such as a lock file or a file that is half \
        written.",
    ),
    example: Example::Told(
        "The application is killed and leaves its lock file. Every later start finds that file and exits.",
    ),
    source: Source::Application,
};

pub const FAILED_CALL_IGNORED: &Cause = &Cause {
    name: "failed-call-ignored",
    brief: "a failed call was ignored",
    harm: "Records are lost while a database or a service is failing.",
    remedy: Remedy::Advice(
        "Do not move past a record whose call has failed: retry until it succeeds, or end the process without a \
        commit. Do not consume before the calls made at startup have succeeded.",
    ),
    example: Example::Told(
        "A service answers with status 503. The application logs that, and commits the offset.",
    ),
    source: Source::Application,
};

pub const FAILED_WRITE_IGNORED: &Cause = &Cause {
    name: "failed-write-ignored",
    brief: "a failed write was ignored",
    harm: "Records are lost while Kafka refuses their outputs.",
    remedy: Remedy::Advice(
        "Do not move past a record whose send has failed: send it again, or end the process.",
    ),
    example: Example::Told(
        "A send fails, and nobody looks at its result. The flush returns, and the application commits.",
    ),
    source: Source::Application,
};

pub const FORGOTTEN_BEFORE_ACKNOWLEDGED: &Cause = &Cause {
    name: "forgotten-before-acknowledged",
    brief: "forgotten before Kafka had them",
    harm: "A producer or a relay loses the records that it was still sending when it ended.",
    remedy: Remedy::Advice("Keep each record in durable storage until Kafka has acknowledged it."),
    example: Example::Told(
        "A relay deletes a row of its outbox, sends it, and is stopped while Kafka is down.",
    ),
    source: Source::Application,
};

pub const IDLE_AFTER_RESTART: &Cause = &Cause {
    name: "idle-after-restart",
    brief: "it does no work even after a restart",
    harm: "After one fault the application does no more work, and a liveness probe would not help.",
    remedy: Remedy::Advice(
        "Make the startup code handle whatever a crash leaves behind, such as a lock file or a file that is half \
        written.",
    ),
    example: Example::Told(
        "The application is killed while it holds a lock in its database. Its successors wait for that lock.",
    ),
    source: Source::Application,
};

pub const IDLE_UNTIL_RESTART: &Cause = &Cause {
    name: "idle-until-restart",
    brief: "it does no work until it is restarted",
    harm: "After one fault the application runs and does no work, until somebody notices.",
    remedy: Remedy::Advice(
        "End the process when its work stops, so that it is restarted. If a liveness probe does that, give \
        --liveness-probe.",
    ),
    example: Example::Told(
        "A failed send ends the thread that polls, and the process stays alive.",
    ),
    source: Source::Application,
};

pub const JOIN_STATE_LOST: &Cause = &Cause {
    name: "join-state-lost",
    brief: "waiting records were committed and not stored",
    harm: "A crash loses the records that wait for their match in another topic.",
    remedy: Remedy::Advice(
        "Store the records that wait for a match before you commit their offsets.",
    ),
    example: Example::Told(
        "An order waits in memory for its payment, and its offset is committed. After a restart the application reads \
        only the payment.",
    ),
    source: Source::Application,
};

pub const LAST_OFFSET_COMMITTED: &Cause = &Cause {
    name: "last-offset-committed",
    brief: "commits are one too low",
    harm: "Every restart processes the last record of each partition again.",
    remedy: Remedy::Advice("Commit the record's offset plus one."),
    example: Example::Told("The application processes offset 19 and commits 19. It resumes at 19."),
    source: Source::Application,
};

pub const NO_TRANSACTION: &Cause = &Cause {
    name: "no-transaction",
    brief: "output without a transaction",
    harm: "A crash between the output and the commit repeats the output.",
    remedy: Remedy::Advice("Write the output and commit the offsets in one transaction."),
    example: Example::Told(
        "The outputs for offsets 0 to 19 are acknowledged, and the application is killed before its commit. Its \
        successor writes them again.",
    ),
    source: Source::Application,
};

pub const OFFSETS_OUTSIDE_TRANSACTION: &Cause = &Cause {
    name: "offsets-outside-transaction",
    brief: "offsets outside the transaction",
    harm: "A crash lets the output take effect without the offsets, or vice versa.",
    remedy: Remedy::Advice(
        "Commit the offsets with sendOffsetsToTransaction, and in no other way.",
    ),
    example: Example::Told(
        "The application commits its transaction, and is killed before the consumer's own commit. Its successor writes \
        the outputs again.",
    ),
    source: Source::Application,
};

pub const OUTPUT_NOT_ACKNOWLEDGED: &Cause = &Cause {
    name: "output-not-acknowledged",
    brief: "output with acks=0",
    harm: "Outputs that never arrive go unnoticed.",
    remedy: Remedy::Advice("Set acks=all."),
    example: Example::Told(
        "With acks=0 a send succeeds although its connection has broken, and the application commits.",
    ),
    source: Source::Application,
};

pub const OUTPUT_OUTSIDE_TRANSACTION: &Cause = &Cause {
    name: "output-outside-transaction",
    brief: "output outside the transaction",
    harm: "Output and offsets do not take effect together, so a crash loses or repeats output.",
    remedy: Remedy::Advice(
        "Send the output with the transactional producer, inside the transaction that commits the offsets.",
    ),
    example: Example::Told(
        "A second producer without a transactional id writes the output. The transaction aborts, and the output \
        stays.",
    ),
    source: Source::Application,
};

pub const POSITION_OUTSIDE_TRANSACTION: &Cause = &Cause {
    name: "position-outside-transaction",
    brief: "position and effects are stored apart",
    harm: "A crash between two transactions of a database repeats effects.",
    remedy: Remedy::Advice("Store the position in the same transaction as the effects."),
    example: Example::Told(
        "The application commits its invoices, and is killed before it has stored its offset. Its successor inserts \
        them again.",
    ),
    source: Source::Application,
};

pub const PRODUCER_NOT_IDEMPOTENT: &Cause = &Cause {
    name: "producer-not-idempotent",
    brief: "retries without idempotence",
    harm: "Retries repeat outputs, or change their order.",
    remedy: Remedy::Advice("Set enable.idempotence=true."),
    example: Example::Told(
        "A Produce request arrives, and its response is lost. The producer sends the batch again.",
    ),
    source: Source::Application,
};

pub const READ_AGAIN_AND_SKIPPED: &Cause = &Cause {
    name: "read-again-and-skipped",
    brief: "read again, and skipped",
    harm: "A crash loses the record that was being processed, although it is delivered again.",
    remedy: Remedy::Advice(
        "Mark a record as done only together with its effect, or after it, and make any claim on a record expire.",
    ),
    example: Example::Told(
        "The application stores an id as seen, and is killed before the work. Its successor mistakes the record for a \
        duplicate.",
    ),
    source: Source::Application,
};

pub const READS_ABORTED_INPUT: &Cause = &Cause {
    name: "reads-aborted-input",
    brief: "aborted transactions are read",
    harm: "Records of aborted transactions have effects.",
    remedy: Remedy::Advice("Read the input with isolation.level=read_committed."),
    example: Example::Told(
        "An upstream transaction is aborted. The application's consumer reads uncommitted records, and bills its \
        orders.",
    ),
    source: Source::Application,
};

pub const RESUMED_BEYOND_COMMIT: &Cause = &Cause {
    name: "resumed-beyond-commit",
    brief: "resumed beyond its commit",
    harm: "A restart skips records that were never committed.",
    remedy: Remedy::Advice(
        "Begin at the committed offset, and at the earliest if there is none (auto.offset.reset=earliest). If you keep \
        the position yourself, store it with the effects.",
    ),
    example: Example::Told(
        "The application is killed before its first commit. With auto.offset.reset=latest, its successor begins at the \
        end of the log.",
    ),
    source: Source::Application,
};

pub const UNORDERED_WORK: &Cause = &Cause {
    name: "unordered-work",
    brief: "work out of order",
    harm: "A key's effects occur in a different order from its records.",
    remedy: Remedy::Advice(
        "Process the records of one key one after the other, for example in one thread.",
    ),
    example: Example::Told(
        "A pool of threads takes two records of one key, and finishes the second first.",
    ),
    source: Source::Application,
};

pub const WORK_BEFORE_COMMIT: &Cause = &Cause {
    name: "work-before-commit",
    brief: "work before the commit",
    harm: "Under at-most-once, a crash repeats effects.",
    remedy: Remedy::Advice("Commit the offsets, wait for the response, and only then do the work."),
    example: Example::Told(
        "The application sends its mails, and is killed before the commit. Its successor sends them again.",
    ),
    source: Source::Application,
};
