using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>This site's next step in a failover: it stores the moves, and then the phase.</summary>
/// <param name="Waits">Why the phase can't advance now; null if it does, or is at rest.</param>
internal sealed record FailoverStep(FailoverPhase Phase, IEnumerable<HomeMove> Moves, string? Waits = null);

/// <summary>
/// The state machine of one <see cref="SiteFailover"/>. It decides the next step from the rows and the links, and
/// <see cref="FailoverDriver"/> takes it. Each step can be repeated, so a new leader simply continues.
/// </summary>
/// <remarks>
/// <c>failover.Site</c> becomes the standby, and <c>failover.To</c> the active site. Both run this class, and advance
/// the shared phase in turns: see <see cref="AtActiveSite"/> and <see cref="AtStandby"/>. A home is the one site that
/// may write a key prefix. The old home stops writing first, and the new one starts once it has all earlier writes.
/// Each <c>Why</c> method returns what a step waits for, or null.
/// </remarks>
internal sealed class FailoverSteps(
    LocalSite local,
    IRowReader rows,
    SiteFailover failover,
    string self,
    Func<string, LinkState?> linkOf
)
{
    /// <summary>A forced failover gives the site this long to stop by itself, in case it can be reached.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(2);

    /// <summary>A site that keeps up confirms a write within this time, even if both links are idle.</summary>
    private static readonly TimeSpan _maxBacklogAge = 4 * SiteClient.LongPollTime;

    /// <summary>The tables that this site shares with the standby, or as the standby with the active site.</summary>
    private List<Table> Tables =>
        field ??= [
            .. local
                .Definitions.SharedWith(rows, failover.Site)
                .Where(table => self != failover.Site || table.Definition.Sites.Contains(failover.To)),
        ];

    /// <summary>Whether a site is linked, or shares a table.</summary>
    public static bool IsKnown(IRowReader rows, Definitions definitions, string site) =>
        SiteRow.Read(rows, site) is not null || definitions.SharedWith(rows, site).Any();

    public FailoverStep Decide()
    {
        if (failover.Phase == FailoverPhase.Ended || failover.PartnerOf(self) is not { } partner)
        {
            return Stay();
        }

        if (!IsKnown(rows, local.Definitions, partner))
        {
            return new(FailoverPhase.Ended, []);
        }

        return self == failover.To ? AtActiveSite(failover.Site) : AtStandby(failover.To);
    }

    /// <summary>
    /// The homes to hand back after a failback at a third site, whose forced failover had replaced this site's; null
    /// while that is not due.
    /// </summary>
    public IEnumerable<HomeMove>? FindLeftovers() =>
        failover.Phase == FailoverPhase.Ended && (WhyNotInSync(failover.Site) ?? WhyNotHandBack()) is null
            ? HandBack()
            : null;

    /// <summary>Whether a site that was taken over by force has stopped, and all its writes are here.</summary>
    public bool IsDrained() => failover is { IsForced: true, IsStandby: true } && WhyNotInSync(failover.Site) is null;

    private FailoverStep AtActiveSite(string site) =>
        failover.Phase switch
        {
            FailoverPhase.Preparing => Advance(FailoverPhase.Stopping, WhyNotInSync(site)),
            FailoverPhase.Stopping or FailoverPhase.Stopped when failover.IsForced => Advance(
                FailoverPhase.Standby,
                WhyNotForce(),
                Take().Select(Unblocked)
            ),
            FailoverPhase.Stopping => Stay(WhyNotInSync(site) ?? $"{site} has not stopped writing yet"),
            FailoverPhase.Stopped => Advance(
                FailoverPhase.Standby,
                WhyNotInSync(site) ?? WhyHomesRemain() ?? WhyBlocked()
            ),
            // A third site may still hand a home to the lost one.
            FailoverPhase.Standby when failover.IsForced => Stay() with { Moves = Take() },
            FailoverPhase.Standby => Stay() with { Moves = TakeUnwritten() },
            FailoverPhase.Returning => Stay(WhyNotInSync(site) ?? $"{site} has yet to catch up"),
            FailoverPhase.Ready => Advance(FailoverPhase.Returned, WhyNotInSync(site) ?? WhyNotHandBack(), HandBack()),
            FailoverPhase.Returned => Stay(WhyNotInSync(site) ?? $"{site} has yet to fetch the last writes"),
            _ => Stay(),
        };

    private FailoverStep AtStandby(string active) =>
        failover.Phase switch
        {
            FailoverPhase.Stopping => Advance(FailoverPhase.Stopped, WhyBlocked()) with { Moves = HandOver() },
            FailoverPhase.Stopped or FailoverPhase.Standby => Stay() with { Moves = HandOver() },
            FailoverPhase.Returning => Advance(FailoverPhase.Ready, WhyNotInSync(active)),
            FailoverPhase.Returned => Advance(FailoverPhase.Ended, WhyNotInSync(active)),
            _ => Stay(WhyNotInSync(active) ?? $"waiting for {active} to take the next step"),
        };

    private FailoverStep Stay(string? why = null) => new(failover.Phase, [], why);

    private FailoverStep Advance(FailoverPhase next, string? obstacle, IEnumerable<HomeMove>? moves = null) =>
        obstacle is null ? new(next, moves ?? []) : Stay(obstacle);

    /// <summary>Null once a site knows of this phase, and all that it had written by then is here.</summary>
    private string? WhyNotInSync(string site)
    {
        var link = linkOf(site);
        if (link is not { Fault: null })
        {
            return link is null ? $"{site} is not linked" : $"the link to {site} is stalled: {link.Fault.Message}";
        }

        if (link is not { Copying: null, IsFarBehind: false, CaughtUpHead: { } head })
        {
            return $"{self} has yet to catch up with {site}";
        }

        var hasHeard = head.Failovers?.Contains(failover) == true;
        return hasHeard ? null : $"{site} has yet to hear from {self}";
    }

    /// <summary>
    /// Why a forced failover must still wait. A third site may have writes of the lost one that are missing here, and
    /// may still forward to it. Sites whose links have failed are not waited for.
    /// </summary>
    private string? WhyNotForce()
    {
        var age = TimeSpan.FromMicroseconds(local.Now - failover.Turn);
        var isInGrace = age >= TimeSpan.Zero && age < _grace;
        foreach (var name in Tables.SelectMany(static table => table.Definition.Sites).Distinct())
        {
            if (SiteRow.Read(rows, name) is not { } site || linkOf(name) is not { } link || link.HasFailed(site))
            {
                continue;
            }

            if (isInGrace && (WhyNotInSync(name) ?? (name == failover.Site ? WhyHomesRemain() : null)) is { } why)
            {
                return why;
            }

            if (name != failover.Site && link is not { Behind: 0, Copying: null, IsFarBehind: false })
            {
                return $"{self} has yet to catch up with {name}";
            }

            // Wait briefly until a third site knows of the failover. If it can't relay all lock guards, it then sends
            // those of the lost site first.
            var relaysGuards = name != failover.Site && age.Duration() < _maxBacklogAge;
            if (relaysGuards && WhyNotInSync(name) is { } unheard)
            {
                return unheard;
            }
        }

        return null;
    }

    private string? WhyHomesRemain() =>
        Tables.Find(table => table.Definition.HasHomeAt(failover.Site)) is { } left
            ? $"{failover.Site} is still the home site for rows of {left.Name}"
            : null;

    /// <summary>A blocked home may lack writes of its rows, so it can neither write them nor hand them over.</summary>
    private string? WhyBlocked() =>
        Tables.Find(table => HomeManager.BlocksRows(table, self)) is { } blocked
            ? $"{self} has yet to synchronize {blocked.Name} with all its sites"
            : null;

    private string? WhyNotHandBack()
    {
        if (KnownFailovers.Read(rows).Of(self) is not null)
        {
            return $"{self} must fail back first";
        }

        // The site may have been away again since it was ready, and writes would stop for that backlog.
        var link = linkOf(failover.Site);
        var hasSmallBacklog =
            link is { Confirmed: { } confirmed }
            && link.AdvertisedTables.All(static table => table.CopiedRequesterBase != 0)
            && SiteBacklog.Of(rows, Tables, confirmed, local.Now).Age < _maxBacklogAge;
        return hasSmallBacklog ? WhyBlocked() : $"{failover.Site} has yet to catch up";
    }

    private IEnumerable<HomeMove> Take() => Move((_, home) => home.Site == failover.Site, self, from: null);

    /// <summary>
    /// Takes the new prefixes and tables that a definition has given to the standby, which may be down. It learns of
    /// the failover before it learns of those, so it has written none of their rows.
    /// </summary>
    private IEnumerable<HomeMove> TakeUnwritten()
    {
        var copied = (SiteRow.Read(rows, failover.Site)?.Copied ?? []).Select(static copy => copy.Table);
        var advertised = (linkOf(failover.Site)?.AdvertisedTables ?? []).Select(static table => table.Name);
        var known = copied.Concat(advertised).ToHashSet(StringComparer.Ordinal);
        return Move(
            (table, home) => home.Site == failover.Site && (home.From == self || !known.Contains(table.Name)),
            self,
            from: null
        );
    }

    /// <summary>Lets a moved home write at once. A blocked one would wait for the lost site.</summary>
    private static HomeMove Unblocked(HomeMove move) =>
        move with
        {
            After = move.After with { Sharing = move.After.Sharing with { IsHeld = false } },
        };

    private IEnumerable<HomeMove> HandOver() =>
        Move((table, home) => home.Site == self && !table.Definition.Sharing.IsHeld, failover.To, from: self);

    private IEnumerable<HomeMove> HandBack()
    {
        var known = KnownFailovers.Read(rows);
        var taken = known.Taken.Except(known.Given ?? []).Except(FindTakenBack(known)).ToHashSet();
        return Move(
            (table, home) =>
                home.Site == self
                && taken.Contains(new TakenHome(failover.Site, table.Definition.Sharing.Base, home.Prefix)),
            failover.Site,
            from: self
        );
    }

    /// <summary>
    /// The homes that the standby had taken from this site before this site took them. They are this site's own, also
    /// if it never had them, because they were assigned to it while it was a standby itself.
    /// </summary>
    private IEnumerable<TakenHome> FindTakenBack(KnownFailovers known) =>
        from theirs in (linkOf(failover.Site)?.CaughtUpHead?.Taken ?? []).OfType<TakenHome>()
        join copy in SiteRow.Read(rows, failover.Site)?.Copied ?? [] on theirs.Base equals copy.RemoteBase
        join ours in known.Taken on new TakenHome(failover.Site, copy.LocalBase, theirs.Prefix) equals ours
        where theirs.Turn < ours.Turn
        select ours;

    private IEnumerable<HomeMove> Move(Func<Table, TableHome, bool> isMoved, string to, string? from) =>
        Tables.Select(table => new HomeMove(
            table,
            HomeDefinition.Move(table.Definition, home => isMoved(table, home), to, from)
        ));
}
