using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The row <c>$failovers</c> of <c>$sites</c>. Every head of a page carries <see cref="All"/>, and its receiver merges
/// that before it reads any change. So a site learns that it is a standby from the first response of any site that
/// knows it.
/// </summary>
/// <param name="All">The last failover of each site, newest first.</param>
/// <param name="Taken">The homes that this site must hand back.</param>
/// <param name="StandbyOf">The site that this one has failed over to. The state machine rejects writes by it.</param>
internal sealed record KnownFailovers(
    ImmutableArray<SiteFailover> All,
    ImmutableArray<TakenHome> Taken,
    string? StandbyOf = null
)
{
    /// <summary>Only the records of sites that were removed can fill the list.</summary>
    private const int MaxCount = 64;

    /// <summary>The row's revision; 0 if there is none.</summary>
    [JsonIgnore]
    public long Revision { get; set; }

    /// <summary>When a phase last changed here, for <see cref="FailoverWindow"/>; 0 if that is not known.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ChangedAt { get; init; }

    /// <summary>The forced failovers whose standby has stopped since, and whose last writes are here.</summary>
    public ImmutableArray<SiteFailover>? Drained { get; init; }

    /// <summary>
    /// This site's own homes in the tables of <see cref="Taken"/>, before it took any. A prefix that was added later
    /// may have rows of the standby.
    /// </summary>
    public ImmutableArray<TakenHome>? Kept { get; init; }

    /// <summary>
    /// This site's own homes that another site has taken in a failover. If they come back because that site fails over
    /// in turn, its failback leaves them here.
    /// </summary>
    public ImmutableArray<TakenHome>? Given { get; init; }

    /// <summary>
    /// The failovers of or to this site that a third site's has replaced; null for none. Until the failback, they still
    /// apply to the tables that the third site does not have.
    /// </summary>
    public ImmutableArray<SiteFailover>? Replaced { get; init; }

    public static KnownFailovers Read(IRowReader rows) =>
        rows.Get(SystemTables.Sites, SharedRows.FailoversKey, rows.Position.Revision) is { } row
            ? JsonSerializer.Deserialize(row.Value.Span, SiteJson.Default.KnownFailovers)! with
            {
                Revision = row.Revision,
            }
            : new KnownFailovers([], []);

    /// <summary>A site's failover; null if it has none, or that has ended.</summary>
    public SiteFailover? Of(string site) =>
        All.FirstOrDefault(one => one.Site == site && one.Phase != FailoverPhase.Ended);

    /// <summary>
    /// Whether clients wait for a site. The operator has given up on one that was forced out, until its failback. Its
    /// writes may still arrive, so whatever erases data must wait for it anyway.
    /// </summary>
    public bool Counts(string site) => Of(site) is not { IsForced: true, IsStandby: true };

    /// <summary>The failovers between two sites of a table that have not ended, newest first.</summary>
    public IEnumerable<SiteFailover> Among(TableDefinition table) =>
        All.Where(one =>
            one.Phase != FailoverPhase.Ended && table.Sites.Contains(one.Site) && table.Sites.Contains(one.To)
        );

    /// <summary>The failover that keeps a site from writing a table; null for none.</summary>
    public SiteFailover? OfStandby(string site, TableDefinition table) =>
        Of(site, table) is { IsStandby: true } one ? one : null;

    /// <summary>
    /// The site that may change a table's definition: its first site, or the one that this has failed over to. A site
    /// gives that up before the other assumes it, in both directions.
    /// </summary>
    public string OwnerOf(TableDefinition table, string self)
    {
        // The turns rise along the chain, unless it has a replaced failover. Only then could it have a cycle.
        var owner = table.Sites[0];
        for (var left = table.Sites.Length; left > 0 && Of(owner, table) is { } one && HasMoved(one); left--)
        {
            owner = one.To;
        }

        return owner;

        bool HasMoved(SiteFailover one) =>
            one.Site == self
                ? one.Phase >= FailoverPhase.Stopping
                : one.IsStandby && one.Phase >= FailoverPhase.Standby;
    }

    /// <summary>
    /// Merges failovers: the later turn wins, and then the later phase. A site that takes another over ends its own
    /// earlier failover. So of two sites that have forced each other, only one becomes a standby.
    /// </summary>
    public KnownFailovers With(string self, params IEnumerable<SiteFailover> others)
    {
        var newestFirst = All.Concat(others)
            .OrderByDescending(static one => one.Turn)
            .ThenBy(static one => one.To, StringComparer.Ordinal)
            .ThenBy(static one => one.Site, StringComparer.Ordinal)
            .ThenByDescending(static one => one.Phase)
            .DistinctBy(static one => one.Site)
            .Take(MaxCount);
        var all = new List<SiteFailover>();
        foreach (var one in newestFirst)
        {
            var isOverruled = all.Exists(later => later.To == one.Site && later.Phase != FailoverPhase.Ended);
            all.Add(isOverruled ? one with { Phase = FailoverPhase.Ended } : one);
        }

        var merged = (this with { All = [.. all] }).WithReplaced([]);
        var given = Given?.RemoveAll(home => merged.Of(self)?.To != home.From && merged.Of(home.From)?.To != self);
        return merged with
        {
            // If a third site has taken the standby over since, the homes stay listed until they are handed back.
            // If the standby has taken this site over, they stay listed so that they don't count as this site's own.
            Taken = Taken.RemoveAll(home =>
                !all.Exists(one => one.Site == home.From && (one.IsStandby || one.To != self))
                && merged.Of(self)?.To != home.From
            ),
            Given = given is { IsEmpty: false } ? given : null,
            Kept = Taken.IsEmpty ? null : Kept,
            StandbyOf = merged.Of(self) is { IsStandby: true } own ? own.To : null,
        };
    }

    /// <summary>Adds to <see cref="Replaced"/>, and keeps only those whose standby has not failed back.</summary>
    public KnownFailovers WithReplaced(IEnumerable<SiteFailover> earlier)
    {
        var replaced = (Replaced ?? [])
            .Concat(earlier)
            .Where(one => one.IsStandby && Of(one.Site) is { IsStandby: true } last && last.To != one.To)
            .Where(one => !All.Any(later => later.To == one.Site && later.Turn > one.Turn))
            .DistinctBy(static one => (one.Site, one.To))
            // No site takes its remaining steps.
            .Select(static one => one with { Phase = FailoverPhase.Standby })
            .ToImmutableArray();
        return this with { Replaced = replaced.IsEmpty ? null : replaced };
    }

    public bool HasTakenOver(string self, string site) => Of(site) is { IsStandby: true } one && one.To == self;

    /// <summary>What a standby reports in <see cref="PageHead.Taken"/>.</summary>
    public ImmutableArray<TakenHome>? TakenBeforeFailback(string self, string site) =>
        Of(self) is { Phase: FailoverPhase.Ready } own
        && own.To == site
        && Taken.RemoveAll(home => home.From != site || home.Turn == 0) is { IsEmpty: false } homes
            ? homes
            : null;

    /// <summary>The transaction that writes the row, unless that was written since it was read.</summary>
    public Transaction ToConditionalWrite()
    {
        var key = SharedRows.FailoversKey.ToArray();
        var json = JsonSerializer.SerializeToUtf8Bytes(this, SiteJson.Default.KnownFailovers);
        return new Transaction(
            Requires: [],
            If: [Condition.OnNumber(SystemTables.Sites, key, ConditionSubject.Revision, Comparison.Equal, Revision)],
            Then: [new Operation.Put(SystemTables.Sites, key, json, SystemTables.ContentType)],
            Else: []
        );
    }

    /// <summary>A site's failover to another site of a table; null for none.</summary>
    private SiteFailover? Of(string site, TableDefinition table) =>
        Of(site) is { } last && table.Sites.Contains(last.To)
            ? last
            : Replaced?.FirstOrDefault(one => one.Site == site && table.Sites.Contains(one.To));
}
