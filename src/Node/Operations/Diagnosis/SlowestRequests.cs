using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Operations.Diagnosis;

[Described("A request for rows. Long texts are truncated.", Name = "SlowRequest")]
internal sealed record SlowRequest(
    string Node,
    [Described("When it ended.")] DateTimeOffset At,
    double TookMs,
    [Described("The HTTP method, `txn`, `batch`, `upload`, or etcd's method.")] string Operation,
    [Described("The table of its first key.")] string Table,
    [Described("Its first key, or the start of its range. A byte that is not UTF-8 appears as \\xff.")] string Key,
    bool Range,
    [Described("The query of its URL.")] string? Query,
    [Described("The token's name, or ISSUER:SUBJECT.")] string? Caller,
    [Described("The IP address that it came from.")] string? Address,
    [Described("The node that forwarded it.")] string? ForwardedBy,
    [Described("How many rows this node read for it.", Minimum = 0)] long Scanned,
    [Described("The HTTP status, or the name of the gRPC status.")] string Status
);

/// <summary>The slowest of the requests that were added. Not thread-safe.</summary>
internal sealed class SlowestRequests
{
    public const int Capacity = 20;

    /// <summary>One caller's operation on one table gets this many places, so that a loop hides no others.</summary>
    public const int MaxOfAKind = 3;

    private readonly List<SlowRequest> _slowestFirst = [];

    public static SlowRequest[] Merge(IEnumerable<SlowRequest> requests)
    {
        var merged = new SlowestRequests();
        foreach (var request in requests)
        {
            merged.Add(request);
        }

        return merged.Read();
    }

    /// <summary>The index that a request would replace or add; -1 if it is too quick.</summary>
    public int PlaceFor(string operation, string table, string? caller, double tookMs)
    {
        var ofItsKind = 0;
        for (var at = 0; at < _slowestFirst.Count; at++)
        {
            var other = _slowestFirst[at];
            ofItsKind += other.Operation == operation && other.Table == table && other.Caller == caller ? 1 : 0;
            if (ofItsKind == MaxOfAKind || at == Capacity - 1)
            {
                return tookMs > other.TookMs ? at : -1;
            }
        }

        return _slowestFirst.Count;
    }

    public void Add(SlowRequest request)
    {
        var place = PlaceFor(request.Operation, request.Table, request.Caller, request.TookMs);
        if (place < 0)
        {
            return;
        }

        if (place < _slowestFirst.Count)
        {
            _slowestFirst.RemoveAt(place);
        }

        _slowestFirst.Insert(_slowestFirst.Count(other => other.TookMs >= request.TookMs), request);
    }

    public SlowRequest[] Read() => [.. _slowestFirst];
}
