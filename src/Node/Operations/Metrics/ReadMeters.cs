using Prometheus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Counts reads at the read gate, with their wait and staleness, and requests that were forwarded.</summary>
internal sealed class ReadMeters
{
    private static readonly string[] _levels = [.. Enum.GetValues<ReadConsistency>().Select(level => level.ToString().ToLowerInvariant())];
    private static readonly string[] _passages = ["open", "no_leader", "not_caught_up"];
    private static readonly string[] _results = ["answered", "nothing_done", "unknown"];

    private readonly ICounter[] _passed;
    private readonly IHistogram[] _waits;
    private readonly IHistogram[] _staleness;
    private readonly ICounter[] _forwarded;

    public ReadMeters(Sheet sheet)
    {
        _passed = [.. _levels.SelectMany(level => _passages.Select(passage => sheet.Counter(Series.ReadGate, level, passage)))];
        _waits = [.. _levels.Select(level => sheet.Histogram(Series.ReadGateWait, level))];
        _staleness = [.. _levels.Select(level => sheet.Histogram(Series.ReadStaleness, level))];
        _forwarded = [.. _results.Select(result => sheet.Counter(Series.Forwards, result))];
    }

    /// <summary>Records a read that was checked at the gate.</summary>
    /// <param name="level">The consistency that it requested.</param>
    /// <param name="passage">The gate's decision.</param>
    /// <param name="waited">How long that took.</param>
    public void Asked(ReadConsistency level, Passage passage, TimeSpan waited)
    {
        _passed[((int)level * _passages.Length) + (int)passage].Inc();
        _waits[(int)level].Observe(waited.TotalSeconds);
    }

    /// <summary>Records a read that passed without having to wait.</summary>
    public void Passed(ReadConsistency level) => _passed[(int)level * _passages.Length].Inc();

    /// <summary>Records the staleness of a read that this node served from a replica that may be behind.</summary>
    /// <param name="level">The consistency that it requested.</param>
    /// <param name="staleness">The upper bound of the replica's staleness; null if it is unknown.</param>
    public void Served(ReadConsistency level, TimeSpan? staleness)
    {
        if (staleness is { } behind)
        {
            _staleness[(int)level].Observe(behind.TotalSeconds);
        }
    }

    /// <summary>Records a request that was forwarded to the leader.</summary>
    public void Forwarded(Forwarded result) => _forwarded[(int)result].Inc();
}
