using System.Text.Json.Serialization;

namespace RaftCluster.Chaos.History;

/// <summary>The parts of a soak test, in their order.</summary>
[JsonConverter(typeof(KebabCase<SoakPeriod>))]
internal enum SoakPeriod
{
    /// <summary>No fault has happened yet, so no alert may fire.</summary>
    Baseline,

    /// <summary>One fault at a time, each long enough for its alerts.</summary>
    Lasting,

    /// <summary>Short faults that overlap.</summary>
    Mixed,

    /// <summary>All faults are healed, but the windows of alerting rules still contain them.</summary>
    Recovery,

    /// <summary>No alert may fire any more.</summary>
    Quiet,
}

/// <summary>What a soak test measured at one moment.</summary>
internal sealed record SampleRecord : HistoryRecord
{
    public required long At { get; init; }

    public required SoakPeriod Period { get; init; }

    /// <summary>The lasting fault whose turn it is; null in other periods.</summary>
    public string? Fault { get; init; }

    /// <summary>The alerts that fire; null if Prometheus did not respond.</summary>
    public IReadOnlyList<string>? Alerts { get; init; }

    /// <summary>The values by measure, and then by node or kind of request.</summary>
    public required Dictionary<string, Dictionary<string, double>> Values { get; init; }

    /// <summary>New violations that only the last record would have, in case the run never writes that.</summary>
    public IReadOnlyList<string>? Violations { get; init; }
}

/// <summary>What a soak test found in its shared tables, whose requests are not in the history.</summary>
/// <param name="Writes">How many acknowledged writes were checked.</param>
/// <param name="Violations">What is wrong with the rows and counters of the sites.</param>
/// <param name="ExpiryReads">How many reads had to find a row that expires, or had to miss it.</param>
/// <param name="ExpiryViolations">The rows that expired at a wrong time, or never.</param>
internal sealed record SitesRecord(
    int Writes,
    IReadOnlyList<EndViolation> Violations,
    int ExpiryReads,
    IReadOnlyList<EndViolation> ExpiryViolations
) : HistoryRecord;
