namespace RaftCluster.Client;

/// <summary>The slowest requests and the busiest keys of the last minutes: <c>GET /v1/cluster/top</c>.</summary>
/// <param name="Slowest">The requests, the slowest first.</param>
/// <param name="Busiest">The keys and ranges, the busiest first.</param>
/// <param name="Missing">The members whose requests are left out.</param>
public sealed record TopReport(
    IReadOnlyList<SlowRequestInfo> Slowest,
    IReadOnlyList<BusyKeyInfo> Busiest,
    IReadOnlyList<MissingNodeInfo> Missing
);

/// <summary>A request for rows. Its texts are for display, and long ones are cut.</summary>
/// <param name="Node">The node that served it.</param>
/// <param name="At">When it ended.</param>
/// <param name="TookMs">Its duration, in milliseconds.</param>
/// <param name="Operation">The HTTP method, <c>txn</c>, <c>batch</c>, <c>upload</c>, or etcd's method.</param>
/// <param name="Table">The table of its first key.</param>
/// <param name="Key">Its first key, or the start of its range.</param>
/// <param name="Range">Whether it names a range.</param>
/// <param name="Query">The query of its URL; null for none.</param>
/// <param name="Caller">The token's name, or <c>ISSUER:SUBJECT</c>; null where no tokens are required.</param>
/// <param name="Address">The IP address that it came from.</param>
/// <param name="ForwardedBy">The node that forwarded it; null if it came from the client.</param>
/// <param name="Scanned">How many rows the node read for it.</param>
/// <param name="Status">The HTTP status, or the name of gRPC's.</param>
public sealed record SlowRequestInfo(
    string Node,
    DateTimeOffset At,
    double TookMs,
    string Operation,
    string Table,
    string Key,
    bool Range,
    string? Query,
    string? Caller,
    string? Address,
    string? ForwardedBy,
    long Scanned,
    string Status
);

/// <summary>The uses of a key or a range. The counts of a busy node are estimates.</summary>
/// <param name="Table">Its table.</param>
/// <param name="Key">The key, or the start of the range, for display.</param>
/// <param name="Range">Whether it is a range.</param>
/// <param name="Reads">How often it was read or compared.</param>
/// <param name="Writes">How often a request asked to change it.</param>
/// <param name="Scanned">The rows that were read for the requests that name it first.</param>
/// <param name="Caller">The caller with most of the uses, or else one of them. Without tokens, an IP address.</param>
public sealed record BusyKeyInfo(
    string Table,
    string Key,
    bool Range,
    long Reads,
    long Writes,
    long Scanned,
    string Caller
);

/// <summary>A member that gave no report.</summary>
/// <param name="Node">Its id.</param>
/// <param name="Failure">The reason.</param>
public sealed record MissingNodeInfo(string Node, string Failure);
