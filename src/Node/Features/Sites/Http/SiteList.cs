using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Sites;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// <c>GET /v1/sites</c>: lists the other sites (clusters that share tables with this one), and how far each has been
/// replicated. The leader serves it. A link is the leader's task that pulls one site's changes. A comparison checks
/// that site's rows against the local ones, and repairs what is missing. Comparisons are numbered by their round.
/// </summary>
internal static class SiteList
{
    public static ValueTask RespondAsync(Call call) =>
        call.Query.RejectUnknown() is { } problem ? call.RejectAsync(problem) : SiteListing.RunAsync(call);

    /// <summary>Serves <c>POST /v1/sites/{name}/compare</c>.</summary>
    public static ValueTask CompareAsync(Call call) =>
        (SitePath.Read(call, out var name) ?? call.Query.RejectUnknown()) is { } problem
            ? call.RejectAsync(problem)
            : SiteListing.CompareAsync(call, name);

    /// <summary>Serves <c>POST /v1/sites/{name}/resume</c>.</summary>
    public static ValueTask ResumeAsync(Call call) =>
        (SitePath.Read(call, out var name) ?? call.Query.RejectUnknown()) is { } problem
            ? call.RejectAsync(problem)
            : SiteListing.ResumeAsync(call, name);

    public static ValueTask WriteResponseAsync(Call call, SitesListed listed)
    {
        var (revision, localSite, sites, unlinked, open, lost, warnings, unshared, failovers, unfit, held) = listed;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        var body = new SitesBody(
            localSite?.Name,
            localSite is null ? null : SiteIds.Text(localSite.FirstId),
            Product.Version,
            open,
            lost,
            (long)call.Api.Options.SiteBacklog.TotalMilliseconds,
            unlinked,
            localSite?.Format ?? SiteFormat.Current,
            [.. warnings.Select(static warning => warning.Text)],
            [.. unshared.Select(static table => ToBody(table.Name, table.Definition.SharingEnd!))],
            [.. failovers.Select(ToBody)],
            unfit,
            held,
            [.. sites.Select(site => ToBody(site, call.Api.Time))]
        );
        return call.EndJsonAsync(body, SiteResponseJson.Default.SitesBody);
    }

    private static SiteFailoverBody ToBody(FailoverStatus status)
    {
        var (site, to, turn, phase, isForced) = status.Failover;
        return new(
            site,
            to,
            phase.ToString().ToLowerInvariant(),
            isForced,
            UnixTime.FromMicroseconds(turn),
            status.Waits
        );
    }

    private static UnsharedTableBody ToBody(string table, SharingEnd end) =>
        new(table, UnixTime.FromMicroseconds(end.Time), end.IsImplied);

    private static SiteBody ToBody(SiteStatus site, TimeProvider time)
    {
        // row is what this cluster stores about the site, with an Id of 0 until the first contact. link is the leader's
        // live state of its link.
        var (row, link, backlog, tables, rejected) = site;
        return new(
            row.Name,
            [.. row.Urls.Select(static url => Addresses.Format(url))],
            tables,
            rejected,
            Id: row.Id == 0 ? null : SiteIds.Text(row.Id),
            Lineage: row.Id == 0 ? null : SiteIds.Text(row.FirstId),
            HeardMsAgo: link.LastResponseAt is { } respondedAt
                ? (long)time.GetElapsedTime(respondedAt).TotalMilliseconds
                : null,
            ClockOffsetMs: (long?)link.ClockOffset?.TotalMilliseconds,
            link.Version,
            row.Format,
            link.Behind,
            (long)link.Lag(time).TotalMilliseconds,
            backlog.Revisions,
            (long)backlog.Age.TotalMilliseconds,
            link.Copying,
            Waits: link.Fault?.Message,
            Reason: link.Fault is null ? null : LinkException.NameOf(link.Fault.Reason),
            Comparison: new SiteComparisonBody(
                row.Round,
                link.RemoteRound,
                Differing: CountDifferingRows(row, link),
                IsMutual: !row.IsOutdated,
                Here: ToBody(row.Compared),
                There: ToBody(link.RemoteComparison)
            )
        );
    }

    /// <summary>
    /// The rows that comparisons have found to differ at either site. A comparison counts the rows that it has repaired
    /// (<c>Repaired</c>), and those that still differ (<c>Left</c>). Repaired rows count here until it ends.
    /// </summary>
    private static long CountDifferingRows(SiteRow row, LinkState link)
    {
        var running = link.Comparing;
        var lastFinished = row.Compared;

        // The running comparison may find the same unrepaired rows as the last one, so the two are not added up.
        var unrepairedHere = Math.Max(running?.Left ?? 0, lastFinished?.Left ?? 0);
        var differingHere = (running?.Repaired ?? 0) + unrepairedHere;
        var differingThere = link.RemoteComparison?.Left ?? 0;
        return differingHere + differingThere;
    }

    /// <summary>Null if no comparison has ended. Round 0 is only the result of the initial copy.</summary>
    private static ComparedRowsBody? ToBody(ComparedRows? found) =>
        found is { Round: > 0 }
            ? new ComparedRowsBody(
                found.Round,
                found.Rows,
                found.Repaired,
                found.Left,
                found.Skipped?.Count ?? 0,
                [.. (found.Skipped?.First ?? []).Select(static one => new SkippedTableBody(one.Table, one.Why))]
            )
            : null;
}

[Described(Name = "Sites")]
internal sealed record SitesBody(
    [Described("This cluster's site name; null if it has none yet.")]
    [property: JsonIgnore(Condition = Never)]
        string? Name,
    [Described("The original id of this site, which a restore keeps.")]
    [property: JsonIgnore(Condition = Never)]
        string? Lineage,
    [Described("The software version of the leader.")] string Version,
    [Described("Rows of shared tables that have conflicting versions.")] long Conflicts,
    [Described("Row versions that lost a conflict, and are kept for inspection.")] long Lost,
    [Described("For how long history is retained for a site that is unreachable.")] long BacklogLimitMs,
    [Described("Sites that tables are shared with, and that are not linked.")] IReadOnlyList<string> Unlinked,
    [Described("The replication format of this site.")] int Format,
    [Described("Warnings about risks to shared rows that do not stop replication, each with a remedy.")]
        IReadOnlyList<string> Warnings,
    [Described("The tables whose sharing has ended in the last 24 hours.")] UnsharedTableBody[] Unshared,
    [Described("The failovers between sites that have not ended.")] SiteFailoverBody[] Failovers,
    [Described("Why the check 'sites' of /readyz fails; null if it passes.")]
    [property: JsonIgnore(Condition = Never)]
        string? Unfit,
    [Described("The tables in which this site writes none of its own rows until it has caught up with all sites.")]
        IReadOnlyList<string> Held,
    SiteBody[] Items
);

internal sealed record SiteFailoverBody(
    [Described("The site that is or becomes a standby.")] string Site,
    [Described("The site that takes over.")] string To,
    [Described(
        "The failover's phase. It stays in the phase standby until the failback.",
        Words = typeof(FailoverPhase)
    )]
        string Phase,
    bool Forced,
    [Described("When the failover was requested.")] DateTimeOffset At,
    [Described("Why the phase does not advance; null if nothing blocks it.")]
    [property: JsonIgnore(Condition = Never)]
        string? Waits
);

internal sealed record UnsharedTableBody(
    string Table,
    [Described("When the sharing ended at this site.")] DateTimeOffset At,
    [Described(
        "Whether the sharing ended because a table definition omitted sites, and no later definition has specified "
            + "them."
    )]
        bool Implied
);

internal sealed record SiteBody(
    string Name,
    IReadOnlyList<string> Urls,
    [Described("The tables that are shared with the remote site.")] IReadOnlyList<string> Tables,
    [Described("Those of the shared tables that the remote site knows of but does not share.")]
        IReadOnlyList<string> Refused,
    [Described("The id of that cluster; null until the first contact.")]
    [property: JsonIgnore(Condition = Never)]
        string? Id,
    [Described("The remote site's original id, which a restore keeps; null until the first contact.")]
    [property: JsonIgnore(Condition = Never)]
        string? Lineage,
    [Described("The time since the last contact; absent before that.")] long? HeardMsAgo,
    [Described("How far the remote site's clock is ahead; absent until the first contact.")] long? ClockOffsetMs,
    [Described("The remote site's software version; absent until the first contact.")] string? Version,
    [Described("The remote site's replication format. Below 7, the link is stalled until that site is upgraded.")]
        int Format,
    [Described("How many of the remote site's revisions have not been replicated here yet.")] long Behind,
    [Described("Replication lag: how long changes from the remote site have been missing here.")] long LagMs,
    [Described("How many revisions of this cluster the remote site has not confirmed.")] long Backlog,
    [Described("The age of the oldest revision that the remote site has not confirmed.")] long BacklogMs,
    [Described("The table that is being copied from the remote site.")]
    [property: JsonIgnore(Condition = Never)]
        string? Copying,
    [Described("Why the link is stalled; null while it works.")]
    [property: JsonIgnore(Condition = Never)]
        string? Waits,
    [Described("Why the link is stalled, as a code.", Words = typeof(LinkReason))]
    [property: JsonIgnore(Condition = Never)]
        string? Reason,
    SiteComparisonBody Comparison
);

internal sealed record SiteComparisonBody(
    [Described("The number of the last comparison that has begun here; 0 for none.")] long Round,
    [Described("The number of the last comparison that has begun at the other site.")] long RoundThere,
    [Described("How many rows were found to differ, at either site, and are not known to be repaired.")] long Differing,
    [Described("Whether the other site also compares rows. It does unless it must be upgraded first.")] bool IsMutual,
    [Described("The result of this site's last comparison: the rows that it lacked.")]
    [property: JsonIgnore(Condition = Never)]
        ComparedRowsBody? Here,
    [Described("The result of the other site's last comparison: the rows that it lacked.")]
    [property: JsonIgnore(Condition = Never)]
        ComparedRowsBody? There
);

internal sealed record ComparedRowsBody(
    [Described("The number of that comparison.")] long Round,
    [Described("How many rows and tombstones were compared.")] long Rows,
    [Described("How many rows differed, and were repaired.")] long Repaired,
    [Described("How many rows still differ.")] long Left,
    [Described("How many tables that one site shares with the other were not compared.")] int Skipped,
    [Described("The first ten tables that were not compared.")] SkippedTableBody[] SkippedTables
);

internal sealed record SkippedTableBody(string Table, [Described("Why the table was not compared.")] string Why);
