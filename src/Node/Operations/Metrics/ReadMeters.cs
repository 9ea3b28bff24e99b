using Prometheus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Counts reads at the read gate, with their wait and staleness, and requests that were forwarded.</summary>
internal sealed class ReadMeters
{
    private static readonly string[] _levels =
    [
        .. Enum.GetValues<ReadConsistency>().Select(level => level.ToString().ToLowerInvariant()),
    ];

    // These labels are in the order of the enums ReadGateResult and Forwarded, whose values index them.
    private static readonly string[] _gateResults = ["open", "no_leader", "not_caught_up"];
    private static readonly string[] _forwardResults =
    [
        "answered",
        "nothing_done",
        "unknown",
        "recovered",
        "discarded",
    ];

    // One counter for each level and gate result, level by level.
    private readonly ICounter[] _gateChecks;
    private readonly IHistogram[] _waits;
    private readonly IHistogram[] _staleness;
    private readonly ICounter[] _forwarded;

    public ReadMeters(MetricsWriter writer)
    {
        _gateChecks =
        [
            .. _levels.SelectMany(level =>
                _gateResults.Select(gateResult => writer.Counter(Series.ReadGate, level, gateResult))
            ),
        ];
        _waits = [.. _levels.Select(level => writer.Histogram(Series.ReadGateWait, level))];
        _staleness = [.. _levels.Select(level => writer.Histogram(Series.ReadStaleness, level))];
        _forwarded = [.. _forwardResults.Select(result => writer.Counter(Series.Forwards, result))];
    }

    /// <summary>Records a read that was checked at the gate.</summary>
    public void RecordGateCheck(ReadConsistency level, ReadGateResult gateResult, TimeSpan waited)
    {
        _gateChecks[((int)level * _gateResults.Length) + (int)gateResult].Inc();
        _waits[(int)level].Observe(waited.TotalSeconds);
    }

    /// <summary>Records a read that passed without having to wait, under its level's first result, "open".</summary>
    public void RecordPass(ReadConsistency level) => _gateChecks[(int)level * _gateResults.Length].Inc();

    /// <summary>Records the staleness of a read that this node served from a replica that may be behind.</summary>
    /// <param name="staleness">The upper bound of the replica's staleness; null if it is unknown.</param>
    public void RecordStaleness(ReadConsistency level, TimeSpan? staleness)
    {
        if (staleness is { } behind)
        {
            _staleness[(int)level].Observe(behind.TotalSeconds);
        }
    }

    public void Forwarded(Forwarded result) => _forwarded[(int)result].Inc();
}
