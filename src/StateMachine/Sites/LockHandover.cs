using System.Text;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Keeps locks safe in a failover between this site and one other, its partner. A guard is a key prefix that only a
/// lock's holder may write, with that lock's fence (fencing token). When rows move, this class copies their guards from
/// the partner's offer (<see cref="Handover"/>), releases their locks, and makes the old fences invalid.
/// </summary>
/// <remarks>
/// It runs in the transaction that changes this site's role or stores the partner's offer, so no write gets in between.
/// A site adds guards before it can write their rows, and drops some only while those rows move.
/// </remarks>
internal sealed class LockHandover(IRowChanges store, Overlay rows, SharedTables shared, Guards index, string partner)
{
    /// <summary>New fences begin this far above the partner's, in case its clock is ahead.</summary>
    private const long FenceMargin = 1_000_000;

    /// <summary>A restore continues the fences at its time, so they stay within two minutes of the clock.</summary>
    private const long MaxFenceLead = 120_000_000;

    private readonly Handover _offer = Handover.Of(rows.Find(SystemTables.Sites, Handover.OfferKey(partner)));

    private string? Self => shared.LocalSiteName;

    private List<NamedGuard> LocalGuards =>
        field ??= [
            .. index
                .ByLock.SelectMany(static one => one.Value.Select(guard => new NamedGuard(one.Key, guard)))
                .Where(one => shared.Find(one.Guard.Table)?.Sites.Contains(partner) == true)
                .OrderBy(static one => one.Lock, StringComparer.Ordinal),
        ];

    /// <summary>Adds to a transaction what follows from its put of a row of <c>$sites</c>.</summary>
    public static void Apply(
        IRowChanges store,
        Overlay rows,
        SharedTables shared,
        Guards index,
        OverlayRow row,
        long leaderTime
    )
    {
        ReadOnlySpan<byte> key = row.Id.Key;
        if (key.StartsWith(Handover.OfferPrefix))
        {
            // A site's offer has changed. It may also relay the guards of sites that this one took over by force.
            var site = Encoding.UTF8.GetString(key[Handover.OfferPrefix.Length..]);
            var before = row.Before.Exists ? Handover.Read(rows.ValueBefore(row)) : Handover.None;
            foreach (var origin in shared.Roles.ForcedOut.Union([site]))
            {
                var handover = new LockHandover(store, rows, shared, index, origin);
                handover.AdoptNewGuards(shared.Roles, handover.FindPartnerGuards(shared.Roles, (site, before)));
            }
        }
        else if (key.SequenceEqual(SharedRows.FailoversKey))
        {
            // The phases of the failovers have changed.
            var (before, after) = (shared.Roles, new FailoverRoles(new(row.Value.Span), shared.LocalSiteName));
            foreach (
                var site in before.Partners.Union(after.Partners).Where(one => before.With(one) != after.With(one))
            )
            {
                new LockHandover(store, rows, shared, index, site).ChangeRole(before, after, leaderTime);
            }

            // Forcing a planned failover that is stuck changes no role.
            foreach (
                var lost in after
                    .ForcedOut.Except(before.ForcedOut)
                    .Where(one => before.With(one) is FailoverRole.Taking or FailoverRole.Active)
            )
            {
                var handover = new LockHandover(store, rows, shared, index, lost);
                handover.AdoptNewGuards(after, handover.FindPartnerGuards(before));
            }
        }
    }

    /// <summary>Why a lock with these guards can't be granted here now; null if it can.</summary>
    public static string? RejectGrant(SharedTables shared, IEnumerable<Guard> guards) =>
        shared.Roles.Partners.FirstOrDefault(site =>
            shared.Roles.IsClosed(site) && guards.Any(guard => shared.Roles.Moves(site, shared, guard))
        ) switch
        {
            null => null,
            var site when site == shared.StandbyOf =>
                $"the site {shared.LocalSiteName} is a standby, and the lock guards shared rows: "
                    + $"acquire it at the site {site}; nothing changed",
            var site => $"the lock guards rows that are moving between this site and {site}; nothing changed",
        };

    /// <summary>
    /// Whether a transaction writes a row that has moved since a fence was granted. Its lock has no guard there, so
    /// only this write shows that it protects the row.
    /// </summary>
    public static bool IsOutdated(Overlay rows, SharedTables shared, long fence)
    {
        foreach (var (site, state) in shared.Handovers)
        {
            if (
                (fence < state.MinFence || shared.Roles.IsClosed(site))
                && rows.Changes.Any(row =>
                    shared.Find(row.Id.Table) is { } table
                    && table.Sites.Contains(site)
                    && (fence < state.MinOwnFence || shared.Roles.Moves(site, table, row.Id.Key, isPrefix: false))
                )
            )
            {
                return true;
            }
        }

        return false;
    }

    private static List<NamedGuard> GuardsOf(List<GuardList> lists) => [.. lists.SelectMany(static one => one.Guards)];

    /// <summary>The partner's guards. After a forced failover, third sites may have a newer list.</summary>
    /// <param name="earlier">An offer to use in place of that site's current one.</param>
    private List<GuardList> FindPartnerGuards(FailoverRoles roles, (string Site, Handover Offer)? earlier = null)
    {
        IEnumerable<string> senders = roles.ForcedOut.Contains(partner) ? shared.Sites.Union([partner]) : [partner];
        return GuardList.Newest(
            senders.SelectMany(site => OfferOf(site).Lists(site)).Where(list => list.Site == partner)
        );

        Handover OfferOf(string site) =>
            earlier is { } replaced && replaced.Site == site
                ? replaced.Offer
                : Handover.Of(rows.Find(SystemTables.Sites, Handover.OfferKey(site)));
    }

    /// <summary>Adopts only new guards, because clients may have dropped earlier ones here.</summary>
    private void AdoptNewGuards(FailoverRoles roles, List<GuardList> earlier)
    {
        var role = roles.With(partner);
        if (role is not (FailoverRole.Taking or FailoverRole.Active or FailoverRole.Resuming))
        {
            return;
        }

        var lists = FindPartnerGuards(roles);
        var (before, after) = (GuardsOf(earlier), GuardsOf(lists));
        Add(roles, after.Except(before).Except(_offer.Kept));

        // Once this site grants the locks, its own clients may rely on a guard that the partner has dropped.
        if (role == FailoverRole.Taking && Handover.Fit(LocalGuards).Length == LocalGuards.Count)
        {
            var complete = lists.SelectMany(static list => list.Tables).ToHashSet();
            foreach (var history in lists.GroupBy(static list => list.History))
            {
                complete.IntersectWith(history.SelectMany(static list => list.Tables));
            }

            var kept = shared.Handovers.GetValueOrDefault(partner, Handover.None).Kept;
            Drop(
                LocalGuards
                    .Intersect(before)
                    .Except(after)
                    .Except(kept)
                    .Where(one => complete.Contains(one.Guard.Table))
            );
        }
    }

    private void ChangeRole(FailoverRoles before, FailoverRoles after, long leaderTime)
    {
        var (was, role) = (before.With(partner), after.With(partner));
        var state = shared.Handovers.GetValueOrDefault(partner, Handover.None);
        var wasStandby = was is FailoverRole.Standby or FailoverRole.Resuming;
        var takesOver = role is FailoverRole.Taking or FailoverRole.Active;
        var offered = GuardsOf(FindPartnerGuards(after));

        // 1. Copy the partner's guards, when this site takes over or stops being the standby.
        if (takesOver && was is not (FailoverRole.Taking or FailoverRole.Active))
        {
            var earlier = Handover.Fit(LocalGuards.Where(one => IsHome(one, Self) != false));
            state = state with { Since = rows.Time, Kept = was == FailoverRole.Giving ? state.Kept : earlier };
            Add(after, offered);
        }
        else if (was == FailoverRole.Standby)
        {
            Add(before, _offer.Guards.Except(_offer.Kept));
        }

        // 2. Release the locks that guard moving rows, and after a failback drop the guards that have gone back.
        ReleaseLocks(
            LocalGuards
                .Concat(takesOver ? offered : [])
                .Where(one => before.Moves(partner, shared, one.Guard) || after.Moves(partner, shared, one.Guard))
        );

        // A partner without a fence is below state version 9, and has adopted nothing.
        if (!after.Partners.Contains(partner) && _offer.MinFence > 0)
        {
            Drop(FindGuardsToDrop(was, state));
        }

        // 3. Make all earlier fences invalid for the moved rows.
        if (wasStandby || role == FailoverRole.Active)
        {
            // Both sites count their own revisions, so an old fence or lease id of the partner could match a new one.
            var first = Math.Max(leaderTime, Math.Min(_offer.MinFence, rows.Time + MaxFenceLead) + FenceMargin);
            store.RaiseIds(rows.Revision - 1, first);
        }

        state = state with
        {
            MinFence = rows.NewId,
            MinOwnFence = wasStandby ? rows.NewId : state.MinOwnFence,
            Since = takesOver ? state.Since : 0,
            Kept = takesOver || role == FailoverRole.Giving ? state.Kept : [],
        };
        rows.Put(SystemTables.Sites, Handover.StateKey(partner), SystemTables.ContentType, state.ToJson());
    }

    /// <summary>
    /// After a failback: the guards that have gone back, or that clients dropped while they were away.
    /// </summary>
    private IEnumerable<NamedGuard> FindGuardsToDrop(FailoverRole was, Handover state) =>
        was switch
        {
            FailoverRole.Giving => LocalGuards
                .Intersect(_offer.Guards)
                .Except(state.Kept)
                .Where(one => IsHome(one, Self) != true || IsHome(one, partner) == true),
            FailoverRole.Resuming when !_offer.IsPartial && Handover.Fit(LocalGuards).Length == LocalGuards.Count =>
                LocalGuards.Where(one =>
                    IsHome(one, Self) == false ? IsHome(one, partner) == true : !_offer.Guards.Contains(one)
                ),
            _ => [],
        };

    /// <summary>Whether a site is the home of a guarded row; null in a table without homes.</summary>
    private bool? IsHome(NamedGuard one, string? site) =>
        shared
            .Find(one.Guard.Table)!
            .Homes?.Of(Encoding.UTF8.GetBytes(one.Guard.Prefix), isPrefix: true)
            .Any(home => home.Site == site);

    private void Add(FailoverRoles roles, IEnumerable<NamedGuard> guards)
    {
        // The guards of a new table arrive before the link has created it.
        var moving = guards.Where(one =>
            roles.Moves(partner, shared, one.Guard)
            || !rows.GetMetadata(SystemTables.Tables, Encoding.UTF8.GetBytes(one.Guard.Table)).Exists
        );
        foreach (var (name, guard) in moving)
        {
            var row = LockRules.Read(rows, name);
            if (!row.Guards.Contains(guard))
            {
                LockRules.Save(rows, Encoding.UTF8.GetBytes(name), row with { Guards = row.Guards.Add(guard) });
            }
        }
    }

    private void Drop(IEnumerable<NamedGuard> guards)
    {
        foreach (var (name, guard) in guards)
        {
            var row = LockRules.Read(rows, name);
            LockRules.Save(rows, Encoding.UTF8.GetBytes(name), row with { Guards = row.Guards.Remove(guard) });
        }
    }

    private void ReleaseLocks(IEnumerable<NamedGuard> guards)
    {
        foreach (var name in guards.Select(static one => one.Lock).Distinct())
        {
            if (LockRules.Read(rows, name) is { Holder: { } holder } row)
            {
                LeaseRules.End(rows, [holder.Lease, .. row.Waiters.Select(static waiter => waiter.Lease)]);
            }
        }
    }
}
