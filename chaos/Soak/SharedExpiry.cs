using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Sites;

namespace RaftCluster.Chaos.Soak;

/// <summary>A put of a row that expires, or a read of it. Its times are microseconds of the run.</summary>
/// <param name="Key">The row.</param>
/// <param name="Site">The site that was asked.</param>
/// <param name="Begin">When it was sent.</param>
/// <param name="End">When it was answered.</param>
/// <param name="HasRow">Whether the put was acknowledged, or the read found the row.</param>
internal sealed record Sighting(string Key, string Site, long Begin, long End, bool HasRow);

/// <summary>Writes shared rows that expire, and checks that each site has them until their deadline, and no longer.</summary>
internal sealed class SharedExpiry(IReadOnlyList<Site> sites, Journal journal)
{
    public const string Table = "expiring";

    private const long Ttl = 10_000_000;

    /// <summary>A leader deletes an expired row with a write, which a busy machine delays.</summary>
    private const long MaxDelay = 3_000_000;

    /// <summary>A new leader waits up to 30 s for a keep-alive.</summary>
    private const long AfterFault = 45_000_000;

    private readonly List<Sighting> _puts = [];
    private readonly List<Sighting> _reads = [];

    /// <summary>Writes a row, and reads the recent ones, each at any site. Only one client may call it.</summary>
    public async Task StepAsync(Random chance)
    {
        var (site, key, begin) = (sites[chance.Next(sites.Count)], $"{_puts.Count}", journal.Now);
        var put = await site.SendAsync("PUT", $"/v1/tables/{Table}/rows/{key}?ttl={Ttl / 1000}ms", """{"v":1}""");
        _puts.Add(new(key, site.Name, begin, journal.Now, put.Fate == Fate.Done));
        foreach (var row in _puts[^Math.Min(_puts.Count, 10)..])
        {
            (site, begin) = (sites[chance.Next(sites.Count)], journal.Now);
            if (await site.SendAsync("GET", $"/v1/tables/{Table}/rows/{row.Key}") is { IsRead: true } read)
            {
                _reads.Add(new(row.Key, site.Name, begin, journal.Now, read.Fate == Fate.Done));
            }
        }
    }

    /// <summary>The sites that still have rows.</summary>
    public async Task<List<Violation>> RemainingAsync()
    {
        var lists = await Task.WhenAll(
            sites.Select(site => site.InsistAsync("GET", $"/v1/tables/{Table}/rows?limit=3"))
        );
        return
        [
            .. from each in sites.Zip(lists)
            let rows = each.Second.GetProperty("items")
            where rows.GetArrayLength() > 0
            select new Violation(Promise.LeasesLast, $"{Table} at {each.First.Name}", "no row in the end", $"{rows}"),
        ];
    }

    public List<Violation?> Judge(IReadOnlyList<FaultRecord> faults) => [.. Judge(_puts, _reads, faults)];

    /// <returns>An item for each read that had only one right result: null if it got that.</returns>
    public static IEnumerable<Violation?> Judge(
        IEnumerable<Sighting> puts,
        IEnumerable<Sighting> reads,
        IReadOnlyList<FaultRecord> faults
    )
    {
        var byKey = reads.ToLookup(read => read.Key);
        foreach (var (put, read) in puts.SelectMany(put => byKey[put.Key], (put, read) => (put, read)))
        {
            var mustHave =
                read.End < put.Begin + Ttl - MergedCheck.Margin
                && byKey[put.Key]
                    .Append(put)
                    .Any(seen => seen.HasRow && seen.Site == read.Site && seen.End <= read.Begin)
                && !MergedCheck.WasClockWrong(faults, put.Begin, read.End);
            var mustLack =
                put.HasRow
                && read.Begin > put.End + Ttl + MaxDelay
                && !faults.Any(fault => fault.Begin < read.End && fault.End > put.Begin - AfterFault);
            if (mustHave || mustLack)
            {
                yield return read.HasRow == mustHave
                    ? null
                    : new Violation(
                        Promise.LeasesLast,
                        $"{Table}/{put.Key} at {read.Site}",
                        $"a row for {Ttl / 1e6} s after its put at {put.Site} at {put.Begin / 1e6:0.0} s",
                        $"{(read.HasRow ? "it still" : "none")} at {read.Begin / 1e6:0.0} s"
                    );
            }
        }
    }
}
