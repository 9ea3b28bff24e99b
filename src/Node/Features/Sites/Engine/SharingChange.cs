using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Validates a client's new table definition with respect to sharing between sites, and computes the sharing state to
/// store: the edition (a counter of the definition's changes), the homes (which site writes which rows) and the owner
/// (the first of the sites, where the definition is changed). A table is shared if its <c>Sites</c> are not empty.
/// </summary>
/// <remarks>
/// <c>SiteRules</c> calls the methods in this order:
/// <list type="number">
/// <item>If the request omits the <c>sites</c> of a shared table, <see cref="InheritSharing"/> fills them in. The
/// exception is a request with a revision in If-Match for which <see cref="OnlyLacksSharing"/> holds. That one ends the
/// sharing, and such an end is called implied.</item>
/// <item><see cref="ValidateAndApply"/> decides whether the sharing ends, starts, or continues.</item>
/// <item><see cref="EndedSharing"/> completes a definition whose sharing has ended.</item>
/// </list>
/// </remarks>
internal static class SharingChange
{
    /// <summary>Whether a definition is the stored one, apart from lacking its sites and perhaps its rules.</summary>
    /// <param name="before">The current definition, which is shared.</param>
    /// <param name="requested">A definition without <c>sites</c>.</param>
    public static bool OnlyLacksSharing(TableDefinition before, TableDefinition requested) =>
        SitesDefinition.IsSameShape(requested, SitesDefinition.Unshared(before))
        || SitesDefinition.IsSameShape(requested, before);

    /// <summary>
    /// Completes a definition with the table's sharing: its sites, rules and homes. A service that defines its table at
    /// each start knows nothing of the sharing, and must not end it by accident.
    /// </summary>
    /// <param name="before">The current definition, which is shared.</param>
    /// <param name="requested">A definition without <c>sites</c>; afterwards the completed one.</param>
    /// <returns>The validation error; null if it is valid.</returns>
    public static ValidationError? InheritSharing(TableDefinition before, ref TableDefinition requested)
    {
        requested = requested with { Sites = before.Sites, Conflicts = before.Conflicts, Homes = before.Homes };

        // A free table, whose rows are any JSON objects, has no columns that could inherit merge rules.
        if (requested.IsFree)
        {
            return null;
        }

        // RulesOf leaves out the columns with the default rule, newest, which GetValueOrDefault then supplies.
        var rules = MergeDefinition.RulesOf(before);
        requested = requested with
        {
            Columns =
            [
                .. requested.Columns.Select(column => column with { Merge = rules.GetValueOrDefault(column.Name) }),
            ],
        };

        // An inherited rule may not suit its column any more, as with a sum that is no longer a number.
        return requested
            .Columns.Select(static column => MergeDefinition.Check(column)?.In(JsonPaths.Member("", column.Name)))
            .FirstOrDefault(static fault => fault is not null);
    }

    /// <summary>Validates a change of the definition, and fills in its sharing state.</summary>
    /// <param name="currentTable">The current table; null for a new one.</param>
    /// <param name="isForced">Whether an operator overrides the checks, as when another site is lost.</param>
    /// <param name="isEnsure">Whether the request is an "ensure", which only adds what the table lacks.</param>
    /// <param name="after">The requested definition, and afterwards the one to store.</param>
    /// <returns>The validation error; null if it is valid.</returns>
    public static ValidationError? ValidateAndApply(
        IRowReader rows,
        Table? currentTable,
        bool isForced,
        bool isEnsure,
        ref TableDefinition after
    )
    {
        var self = OwnSite.Read(rows)?.Name;
        var before = currentTable?.Definition;
        if (after.Sites.IsEmpty)
        {
            return isForced ? null : ValidateUnsharing(rows, currentTable, self);
        }

        if (self is null || !after.Sites.Contains(self))
        {
            return new ValidationError(
                "sites",
                self is null
                    ? "needs a site name for this cluster: run 'raftctl site name NAME' first"
                    : $"must name this site, {self}, too"
            );
        }

        var failovers = KnownFailovers.Read(rows);
        if (KeepHomesFromStandbys(failovers, before, isForced, ref after) is { } standbyError)
        {
            return standbyError;
        }

        // Only the site that writes a home's rows now may give that home away, unless the change is forced.
        if (HomeDefinition.Decide(before, after, self, isForced, out var homes) is { } homeError)
        {
            return homeError;
        }

        after = after with { Homes = homes };
        return before is { Sites.IsEmpty: false }
            ? ContinueSharing(rows, before, failovers, isForced, isEnsure, ref after)
            : StartSharing(rows, currentTable, self, ref after);
    }

    /// <summary>
    /// Leaves a home where it is if a definition gives it to a standby. A service that states its homes at each start
    /// must neither fail nor undo a failover. A forced move is an operator's, and is rejected.
    /// </summary>
    private static ValidationError? KeepHomesFromStandbys(
        KnownFailovers failovers,
        TableDefinition? before,
        bool isForced,
        ref TableDefinition after
    )
    {
        foreach (var home in after.Homes)
        {
            var current = before?.Homes.FirstOrDefault(other => other.Prefix == home.Prefix);
            if (
                current is null
                || current.Site == home.Site
                || failovers.OfStandby(home.Site, after) is not { } failover
            )
            {
                continue;
            }

            if (isForced || !after.Sites.Contains(current.Site))
            {
                return new ValidationError(
                    JsonPaths.Member("home", home.Prefix),
                    $"can't move to {home.Site}, which is a standby: run 'raftctl site failback {home.Site}'. If "
                        + $"{failover.To} is lost, run 'raftctl site failover {failover.To} --force'"
                );
            }

            after = after with { Homes = after.Homes.Replace(home, current) };
        }

        return null;
    }

    /// <summary>
    /// Rejects the end of a sharing that would leave rows at the other sites which only this site can expire or write.
    /// </summary>
    private static ValidationError? ValidateUnsharing(IRowReader rows, Table? currentTable, string? self)
    {
        if (currentTable is not { Definition: { Sites.IsEmpty: false } before })
        {
            return null;
        }

        if (SharedLeases.HasRowOnClientLease(rows, currentTable.Name))
        {
            return new ValidationError(
                "sites",
                "can't be removed while rows are attached to leases of this site's clients, since the other sites "
                    + "can't track those leases then: revoke the leases first, or unshare the table with --force"
            );
        }

        // With two sites the sharing ends for both, and no home is left behind.
        var leavesHomeBehind = before.Sites.Length > 2 && before.HasHomeAt(self);
        if (leavesHomeBehind)
        {
            return new ValidationError(
                "home",
                $"has rows that can be written only at {self}, and the other sites continue to share the table: move "
                    + "them to another site first with 'raftctl table home'. If no other site has this table any "
                    + "more, unshare it with --force"
            );
        }

        return null;
    }

    /// <summary>
    /// Starts a new sharing, with a new id (<c>Base</c>) that also tells the other sites whether it starts with rows.
    /// Only the owner may already have rows with sums. If two sites each had a row with the sum 10, it would become 20.
    /// </summary>
    private static ValidationError? StartSharing(
        IRowReader rows,
        Table? currentTable,
        string self,
        ref TableDefinition after
    )
    {
        var hasRows = currentTable is not null && rows.SizeOf(currentTable.Name).Rows > 0;
        var sharing = new TableSharing(Edition: 1, Since: rows.Position.Revision, Base: SiteIds.NewBase(self, hasRows));
        after = after with { Sharing = sharing };
        var isOwner = after.Sites[0] == self;
        return MergeDefinition.HasSums(after) && !isOwner && hasRows
            ? new ValidationError(
                "sites",
                $"names {after.Sites[0]} first, and the sums in the rows here would be added to those there: drop the "
                    + "table here, and it will be copied from that site"
            )
            : null;
    }

    /// <summary>
    /// Changes a table that stays shared. Only its owner may do that, unless the change is forced, or only widens a
    /// table whose sites all merge concurrent changes (<see cref="SiteFormat.IsReportedByAll"/>).
    /// </summary>
    private static ValidationError? ContinueSharing(
        IRowReader rows,
        TableDefinition before,
        KnownFailovers failovers,
        bool isForced,
        bool isEnsure,
        ref TableDefinition after
    )
    {
        var self = OwnSite.Read(rows)!;
        var requestedSites = after.Sites;
        var owner = failovers.OwnerOf(before, self.Name);

        // Homes are not compared, and moving one needs neither the owner nor a new edition: each has its own counter.
        if (SitesDefinition.IsSameShape(before, after) && before.Sites.SequenceEqual(requestedSites))
        {
            // After a restore or a rollback, IsHeld blocks the writes to the rows whose home this site is, until it has
            // caught up with all other sites. Forcing an unchanged definition is how an operator lifts that block.
            after = after with
            {
                Sharing = before.Sharing with { IsHeld = before.Sharing.IsHeld && !isForced },
            };
            return null;
        }

        if (owner != self.Name)
        {
            if (isForced)
            {
                // This site becomes the owner, by moving to the front.
                after = after with
                {
                    Sites = [self.Name, .. after.Sites.Remove(self.Name)],
                };
            }
            else if (ValidateWidening(rows, before, after, owner, isEnsure) is { } error)
            {
                return error;
            }
        }

        var sharing = before.Sharing with
        {
            Edition = SharingEditions.Next(rows, failovers, before, after),
            Changes = SharingEditions.RecordChanges(rows, before, after, requestedSites, self.Id),
        };
        after = after with { Sharing = sharing };
        return null;
    }

    /// <summary>Validates a change at a site that is not the owner.</summary>
    private static ValidationError? ValidateWidening(
        IRowReader rows,
        TableDefinition before,
        TableDefinition after,
        string owner,
        bool isEnsure
    )
    {
        var unites = SiteFormat.IsReportedByAll(rows, after.Sites);
        var keepsSites = before.Sites.SequenceEqual(after.Sites);
        if (!(unites && keepsSites && DefinitionChanges.OnlyWidens(before, after, mayRaiseQuotas: isEnsure)))
        {
            return NotOwner(before.Sites[0], owner, unites);
        }

        // Only the owner knows whether it dropped the column on purpose, and so must keep its values hidden.
        return before.FormerColumns.Any(former => former.IsRevealed(before, after))
            ? new ValidationError(
                "columns",
                $"would show the values of a dropped one, which only {owner} can bring back"
            )
            : null;
    }

    private static ValidationError NotOwner(string first, string owner, bool unites) =>
        new(
            "sites",
            owner == first
                ? $"names {first} first, so that site owns the table's definition: change it there, and the others "
                    + $"follow. If that site is lost, run 'raftctl site failover {first} --force' first. Other sites "
                    + "can only add and widen columns, and raise quotas with ensure"
                    + (unites ? "" : ", once all have responded to this site and are upgraded")
                : $"names {first} first, which has failed over: change the table at {owner}"
        );
}
