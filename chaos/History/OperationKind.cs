using System.Text.Json.Serialization;

namespace RaftCluster.Chaos.History;

/// <summary>The kind of a client's operation.</summary>
[JsonConverter(typeof(KebabCase<OperationKind>))]
internal enum OperationKind
{
    /// <summary>Read one row.</summary>
    Read,

    /// <summary>Put one row, or delete it when there is no value.</summary>
    Write,

    /// <summary>Put one row if it holds what was expected; rejected otherwise.</summary>
    CompareAndSet,

    /// <summary>Read all rows of a prefix, as one snapshot.</summary>
    List,

    /// <summary>Added one element to the end of a list, by compare-and-set.</summary>
    Append,

    /// <summary>Moved an amount from one account to another.</summary>
    Transfer,

    /// <summary>Added to a counter under an idempotency key.</summary>
    Add,

    /// <summary>Acquired a lock.</summary>
    Acquire,

    /// <summary>Released a lock.</summary>
    Release,

    /// <summary>Wrote a row under the fence of a lock.</summary>
    FencedWrite,

    /// <summary>Put a row on a lease of its own.</summary>
    LeasedWrite,

    /// <summary>Gave a lease a heartbeat.</summary>
    KeepAlive,

    /// <summary>Made a row of a table.</summary>
    Insert,

    /// <summary>Changed one column of a row of a table.</summary>
    Patch,

    /// <summary>Took a backup.</summary>
    Save,

    /// <summary>Any write to the table with indexes. The key is its method and target.</summary>
    Change,
}

/// <summary>The outcome of an operation, as its client knows it.</summary>
[JsonConverter(typeof(KebabCase<Outcome>))]
internal enum Outcome
{
    /// <summary>It was done, and the response says so.</summary>
    Ok,

    /// <summary>It was not done, for certain.</summary>
    Failed,

    /// <summary>The outcome is unknown: it may have been applied, may be applied later, or never.</summary>
    Unknown,

    /// <summary>
    /// An invalid response, which does not report the outcome of a write. The checks also treat it as unknown.
    /// </summary>
    Dishonest,
}

/// <summary>The consistency level that a read requested.</summary>
[JsonConverter(typeof(KebabCase<Consistency>))]
internal enum Consistency
{
    /// <summary>It sees every write that was acknowledged before.</summary>
    Linearizable,

    /// <summary>At least as new as what the session has seen.</summary>
    Session,

    /// <summary>Whatever the node has.</summary>
    Local,

    /// <summary>At most a given time behind.</summary>
    Bounded,
}
