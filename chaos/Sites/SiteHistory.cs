using System.Collections.Concurrent;
using System.Diagnostics;
using RaftCluster.Chaos.Checks.Registers;

namespace RaftCluster.Chaos.Sites;

/// <summary>The outcome of a write, as its client knows it.</summary>
internal enum Fate
{
    Done,
    Refused,
    Unknown,
}

/// <summary>One write at a site, with its outcome.</summary>
/// <param name="Id">Its value, which no other write has; 0 for a delete.</param>
/// <param name="Site">The site.</param>
/// <param name="Table">The table.</param>
/// <param name="Key">The key.</param>
/// <param name="Read">
/// The writes that its client had read: the versions that it replaces, or the causes of a transaction.
/// </param>
/// <param name="Fate">Its outcome.</param>
/// <param name="Begin">When it was sent, in microseconds of the run.</param>
internal sealed record SiteWrite(
    int Id,
    string Site,
    string Table,
    string Key,
    IReadOnlyList<int> Read,
    Fate Fate,
    long Begin
);

/// <summary>
/// Everything that the clients of all sites wrote and read. It is independent of the product's stamps.
/// </summary>
internal sealed class SiteHistory
{
    private readonly long _begun = Stopwatch.GetTimestamp();
    private readonly ConcurrentQueue<SiteWrite> _writes = new();
    private readonly List<(string Site, long From, long To)> _losses = [];
    private int _ids;

    /// <summary>The microseconds since the run began.</summary>
    public long Now => (long)Stopwatch.GetElapsedTime(_begun).TotalMicroseconds;

    /// <summary>The steps on rows that have a home.</summary>
    public ConcurrentQueue<(string Key, RegisterStep Step)> Steps { get; } = new();

    /// <summary>The values that were no row and no open version at any site, when all were last at rest.</summary>
    public HashSet<int> Gone { get; } = [];

    /// <summary>The rows with a home that were used while it moved, each with the site that it moved to.</summary>
    public HashSet<(string Site, string Key)> Moved { get; } = [];

    /// <summary>The writes. Those that may have gone down with their site count as unknown.</summary>
    public IEnumerable<SiteWrite> Writes =>
        _writes.Select(write =>
            write.Fate == Fate.Done
            && _losses.Exists(loss => loss.Site == write.Site && write.Begin >= loss.From && write.Begin <= loss.To)
                ? write with
                {
                    Fate = Fate.Unknown,
                }
                : write
        );

    public int NewId() => Interlocked.Increment(ref _ids);

    public void Add(SiteWrite write) => _writes.Enqueue(write);

    /// <summary>
    /// Records that a site was just destroyed, and that its writes since the given time were not seen at the other
    /// sites.
    /// </summary>
    public void Lose(string site, long since) => _losses.Add((site, since, Now));
}
