using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>A risk to the rows of shared tables, for operators.</summary>
/// <param name="Kind">The risk as a code, for metrics.</param>
/// <param name="Text">The risk, and what to do.</param>
internal sealed record SiteWarning(string Kind, string Site, string Text);

/// <summary>
/// Finds the risks to shared tables that only an operator can resolve or judge. Most last as long as their cause. Three
/// are past events: this site was rolled back, its changes to a definition were overruled, or it has missed another
/// site's changes, which is called a gap.
/// </summary>
/// <param name="linkOf">The state of the link to a site; null for none.</param>
/// <param name="period">How long a warning about a past event lasts, unless an operator dismisses it.</param>
internal sealed partial class SiteWarnings(
    LocalSite local,
    Func<string, LinkState?> linkOf,
    TimeSpan period,
    ILogger log
)
{
    private const string HistoryAhead = "history-ahead";
    private const string RolledBack = "set-back";
    private const string Gap = "gap";
    private const string Copy = "copy";
    private const string LostDefinition = "lost-definition";
    private const string StandbyLease = "standby-lease";

    // The risks that the last LogNew found. One that ends and returns is logged again.
    private HashSet<(string Kind, string Site)> _logged = [];

    /// <summary>
    /// The kinds of risks that another site can have. A rollback is reported only by the site that had it.
    /// </summary>
    public static IReadOnlyList<string> KindsOfOthers { get; } =
    [HistoryAhead, Gap, Copy, LostDefinition, StandbyLease];

    /// <summary>Whether a second cluster claims to be a site.</summary>
    public Func<SiteRow, bool> HasCopy { get; init; } = static _ => false;

    public List<SiteWarning> Find(IRowReader rows)
    {
        var (self, others) = SiteRow.ReadAll(rows);
        var found = new List<SiteWarning>();
        // A cluster that has no site name, or knows no other site, shares nothing.
        if (self is null || others.IsEmpty)
        {
            return found;
        }

        // Writes are stranded if a merge could delete them, because this site has meanwhile run on an older copy of its
        // disks. That sets SetBackTime too, but needs other advice than a plain rollback: save the rows before running
        // 'raftctl site name'. The warning lasts until the operator runs that command.
        if (self.HasStrandedWrites)
        {
            found.Add(new SiteWarning(RolledBack, self.Name, ShareAdvice.OfSuspended(self)));
        }
        else if (FormatIfRecent(self.SetBackTime) is { } noticed)
        {
            found.Add(OfRollback(self.Name, noticed));
        }

        var failovers = KnownFailovers.Read(rows);
        foreach (var site in others)
        {
            if (failovers.HasTakenOver(self.Name, site.Name) && SharedLeases.HasRowOnLeaseOf(rows, site.Name))
            {
                found.Add(OfStandbyLease(site.Name));
            }

            if (FormatIfRecent(site.OverruledTime) is { } overruled)
            {
                found.Add(OfLostDefinition(self.Name, site.Name, overruled));
            }

            // GapTime is when the link last found a gap while shared rows had TTLs. Without TTLs a gap is harmless,
            // because copying the tables again brings every row.
            if (FormatIfRecent(site.GapTime) is { } time)
            {
                found.Add(OfGap(self.Name, site.Name, time));
            }

            if (HasCopy(site))
            {
                found.Add(new SiteWarning(Copy, site.Name, SiteClaims.Explain(site)));
            }
        }

        // Clocks matter only where rows are replicated. So check the sites from which a table was copied,
        // and this site itself if there is any.
        var copiedFrom = others.Where(static site => !site.Copied.IsEmpty).ToList();
        if (copiedFrom.Count > 0)
        {
            var localHistoryAhead = TimeSpan.FromMicroseconds(rows.Position.Time - local.Now);
            found.AddRange(OfClock(self.Name, localHistoryAhead));
        }

        foreach (var site in copiedFrom)
        {
            found.AddRange(OfClock(site.Name, linkOf(site.Name)?.HistoryAhead ?? TimeSpan.Zero));
        }

        return found;
    }

    /// <summary>Logs the risks that have appeared since the last call.</summary>
    public void LogNew()
    {
        using var rows = local.Store.Read();
        List<SiteWarning> found = [.. Find(rows), .. OfTakeovers(rows)];
        foreach (var warning in found.Where(one => !_logged.Contains((one.Kind, one.Site))))
        {
            LogWarning(log, warning.Text);
        }

        _logged = [.. found.Select(static one => (one.Kind, one.Site))];
    }

    // A standby's lease can expire before its rows are seen here, so each takeover is logged with this risk.
    private static IEnumerable<SiteWarning> OfTakeovers(IRowReader rows)
    {
        var (self, others) = SiteRow.ReadAll(rows);
        return others
            .Where(site => self is not null && KnownFailovers.Read(rows).HasTakenOver(self.Name, site.Name))
            .Select(static site => new SiteWarning(
                "takeover",
                site.Name,
                $"this site has taken over from {site.Name}. Any leases that clients have created there still expire, "
                    + "which deletes their shared rows at all sites. Write such rows again with a lease of this site"
            ));
    }

    /// <summary>The warning about a site's clock, if any.</summary>
    /// <param name="historyAhead">
    /// How far the time of its log is ahead of its clock. The log's time never runs backwards, so it stays ahead after
    /// a fast clock was corrected. Writes are stamped with it, and the later stamp wins a conflict.
    /// </param>
    private static IEnumerable<SiteWarning> OfClock(string site, TimeSpan historyAhead)
    {
        if (historyAhead > IncomingChanges.MaxClockLead)
        {
            yield return new SiteWarning(
                HistoryAhead,
                site,
                $"the latest write timestamp of the site {site} is {(long)historyAhead.TotalSeconds} s ahead of its "
                    + "clock, so for that long its writes win all conflicts. 'raftctl conflict list' shows the "
                    + "versions that lost"
            );
        }
    }

    private static SiteWarning OfRollback(string self, string time) =>
        new(
            RolledBack,
            self,
            $"the site {self} was rolled back, and noticed that at {time}. "
                + $"Its writes that had reached no other site are lost. "
                + "If its processes were rolled back too, its new writes may have replaced lost "
                + "ones without a conflict: the other sites' history has the earlier values. To dismiss this, run "
                + $"'raftctl site name {self}'"
        );

    private static SiteWarning OfStandbyLease(string site) =>
        new(
            StandbyLease,
            site,
            $"shared rows are attached to clients' leases at the standby {site}, which can't be renewed here. When "
                + "such a lease expires, its rows are deleted at all sites. To keep them, write them again with a "
                + "lease of this site"
        );

    private static SiteWarning OfLostDefinition(string self, string site, string time) =>
        new(
            LostDefinition,
            site,
            $"after a forced failover, this site and {site} had different definitions of a table at {time}, and the "
                + "one that won may have replaced changes of the other. The leader logged the replaced definition: "
                + "make any missing changes again, with a PUT of the whole definition. To dismiss this, run "
                + $"'raftctl site name {self}'"
        );

    private static SiteWarning OfGap(string self, string site, string time) =>
        new(
            Gap,
            site,
            $"the site {site} had compacted changes that were missing here at {time}, or a table's replication "
                + "had been suspended. If a row with a ttl was changed "
                + "and expired there while this site kept it alive, that change is lost, and the row may be gone. To "
                + $"dismiss this, run 'raftctl site name {self}'"
        );

    /// <summary>
    /// Formats the time of an event, given in microseconds since 1970; null if there is none, or its warning period has
    /// passed.
    /// </summary>
    private string? FormatIfRecent(long? time) =>
        time is { } at && TimeSpan.FromMicroseconds(local.Now - at) < period
            ? UnixTime.FromMicroseconds(at).ToString("u", CultureInfo.InvariantCulture)
            : null;

    [LoggerMessage(2324, LogLevel.Warning, "{Warning}")]
    private static partial void LogWarning(ILogger log, string warning);
}
