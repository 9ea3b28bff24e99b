namespace RaftCluster.Bench.Load;

/// <summary>One kind of request.</summary>
internal enum Work
{
    /// <summary>Writes a row and waits until a majority has it on disk.</summary>
    Put,

    /// <summary>
    /// A put by clients that share connections. Puts that arrive while a request is in flight are batched into the next
    /// one. For etcd it equals <see cref="Put"/>, since gRPC shares connections anyway.
    /// </summary>
    PutGathered,

    /// <summary>Reads a row, as fresh as the last acknowledged write.</summary>
    GetLinearizable,

    /// <summary>Reads a row from the node's local replica, without waiting.</summary>
    GetLocal,

    /// <summary>
    /// Reads a row no older than what the client has seen. etcd has no such level, so its local read is used.
    /// </summary>
    GetSession,

    /// <summary>Nine linearizable reads, then a write.</summary>
    Mix,

    /// <summary>Writes <see cref="WorkNames.TransactionKeys"/> rows in one transaction.</summary>
    Transaction,

    /// <summary>
    /// Writes a JSON row to a table with a leader. For etcd, this and the following puts equal <see cref="Put"/>.
    /// </summary>
    PutTable,

    /// <summary>Writes a row of a table without a leader, and waits until a majority has it on disk.</summary>
    PutCopied,

    /// <summary>The same, and waits for one disk.</summary>
    PutCopiedOne,

    /// <summary>
    /// Reads a row of a table without a leader from a majority of the replicas. For etcd it equals
    /// <see cref="GetLinearizable"/>.
    /// </summary>
    GetCopied,
}

/// <summary>The node that the clients send their requests to.</summary>
internal enum Via
{
    /// <summary>The leader.</summary>
    Leader,

    /// <summary>One follower, which forwards requests or queries the leader as needed.</summary>
    Follower,
}

/// <summary>The names of the workloads on the command line and in the report.</summary>
internal static class WorkNames
{
    /// <summary>How many rows a transaction writes; etcd takes 128 at most.</summary>
    public const int TransactionKeys = 100;

    /// <summary>
    /// The maximum value size in a transaction, in bytes, so that the request fits HTTP/2's initial window.
    /// </summary>
    public const int LongestTransactionValue = 500;

    /// <summary>All names, as they are listed to people.</summary>
    public const string All =
        "put, put-gathered, get-linearizable, get-local, get-session, mix, txn, put-table, put-copied, put-copied-1, "
        + "get-copied";

    /// <summary>Reads a name of the command line.</summary>
    /// <exception cref="FormatException">There is no such work.</exception>
    public static Work Parse(string name) =>
        name switch
        {
            "put" => Work.Put,
            "put-gathered" => Work.PutGathered,
            "get-linearizable" => Work.GetLinearizable,
            "get-local" => Work.GetLocal,
            "get-session" => Work.GetSession,
            "mix" => Work.Mix,
            "txn" => Work.Transaction,
            "put-table" => Work.PutTable,
            "put-copied" => Work.PutCopied,
            "put-copied-1" => Work.PutCopiedOne,
            "get-copied" => Work.GetCopied,
            _ => throw new FormatException($"no work is called '{name}': {All}"),
        };

    /// <summary>The name of a work.</summary>
    public static string Name(this Work work) =>
        work switch
        {
            Work.Put => "put",
            Work.PutGathered => "put-gathered",
            Work.GetLinearizable => "get-linearizable",
            Work.GetLocal => "get-local",
            Work.GetSession => "get-session",
            Work.Mix => "mix",
            Work.PutTable => "put-table",
            Work.PutCopied => "put-copied",
            Work.PutCopiedOne => "put-copied-1",
            Work.GetCopied => "get-copied",
            _ => "txn",
        };
}
