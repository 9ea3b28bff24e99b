namespace RaftCluster.Chaos.History;

/// <summary>The names of workloads in a history.</summary>
internal static class Workload
{
    /// <summary>Rows that are read, written, deleted and compared.</summary>
    public const string Register = "register";

    /// <summary>Rows that are written and read in sessions, from node to node.</summary>
    public const string Session = "session";

    /// <summary>Accounts with transfers between them.</summary>
    public const string Bank = "bank";

    /// <summary>Lists that grow.</summary>
    public const string List = "list";

    /// <summary>A counter that is added to under idempotency keys.</summary>
    public const string Counter = "counter";

    /// <summary>Counters with one writer each, which uses no idempotency keys.</summary>
    public const string Unkeyed = "unkeyed";

    /// <summary>A counter that is written under a lock's fence.</summary>
    public const string Lock = "lock";

    /// <summary>Rows on leases.</summary>
    public const string Lease = "lease";

    /// <summary>Rows that are written once.</summary>
    public const string Ledger = "ledger";

    /// <summary>Rows of a table, with typed columns.</summary>
    public const string Table = "table";

    /// <summary>Rows of a table with indexes.</summary>
    public const string Indexed = "indexed";

    /// <summary>Rows of a table without a leader, with majorities.</summary>
    public const string Copied = "copied";

    /// <summary>Such rows, written to all replicas and read from one.</summary>
    public const string AllOne = "all-one";

    /// <summary>Such rows, written to one replica and read from all.</summary>
    public const string OneAll = "one-all";

    /// <summary>Such rows, written to one replica or sloppily, and read from one.</summary>
    public const string OneOne = "one-one";

    /// <summary>Such rows whose conflicts are recorded.</summary>
    public const string Recorded = "recorded";

    /// <summary>Such rows that are deleted soon, and must stay so.</summary>
    public const string Deleted = "deleted";

    /// <summary>
    /// Rows without a leader whose columns are merged: clients add to them, delete them and let them expire.
    /// </summary>
    public const string Merged = "merged";

    /// <summary>As <see cref="Merged"/>, in a table that stores each row on two members. Only a soak test has it.</summary>
    public const string Sharded = "sharded";

    /// <summary>Rows without a leader that are written once, a question before its answer, and listed.</summary>
    public const string Dialogue = "dialogue";

    /// <summary>Backups, and what was in them.</summary>
    public const string Backup = "backup";

    /// <summary>Large rows that are overwritten repeatedly to make the logs grow. They are never read.</summary>
    public const string Filler = "filler";

    /// <summary>The workloads of every run that need no leader. Each has a table of its name.</summary>
    public static readonly IReadOnlyList<string> Leaderless =
    [
        Copied,
        AllOne,
        OneAll,
        OneOne,
        Recorded,
        Deleted,
        Merged,
        Dialogue,
    ];
}
