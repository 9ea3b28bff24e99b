using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Validates a client's new table definition with respect to sharing between sites, and computes the sharing state to
/// store: the edition (a counter of the definition's changes), the homes (which site writes which rows) and the owner
/// (the first of the sites, where the definition is changed).
/// </summary>
internal static class SharingChange
{
    /// <summary>Completes a definition with the table's sharing: its sites, rules and homes.</summary>
    /// <param name="before">The current definition, which is shared.</param>
    /// <param name="requested">A definition without <c>sites</c>; afterwards the completed one.</param>
    /// <returns>The validation error; null if it is valid.</returns>
    public static ValidationError? InheritSharing(TableDefinition before, ref TableDefinition requested)
    {
        requested = requested with { Sites = before.Sites, Conflicts = before.Conflicts, Homes = before.Homes };
        if (requested.IsFree)
        {
            return null;
        }

        var rules = MergeDefinition.RulesOf(before);
        requested = requested with
        {
            Columns =
            [
                .. requested.Columns.Select(column => column with { Merge = rules.GetValueOrDefault(column.Name) }),
            ],
        };
        return requested
            .Columns.Select(static column => MergeDefinition.Check(column)?.In(JsonPaths.Member("", column.Name)))
            .FirstOrDefault(static fault => fault is not null);
    }

    /// <summary>
    /// Keeps the columns' merge rules in a definition whose sharing ends, because devices' uploads and a later sharing
    /// merge by them. An unshared table with merge rules needs state version 5. So a cluster that may still be
    /// downgraded to 0.2.0 drops the rules instead.
    /// </summary>
    /// <param name="rows">A read view.</param>
    /// <param name="before">The current definition; null for a new table.</param>
    /// <param name="after">The new definition.</param>
    public static TableDefinition RetainMergeRules(IRowReader rows, TableDefinition? before, TableDefinition after)
    {
        // Return the definition unchanged in four cases, one for each line below. The table was not shared. Or the new
        // definition is shared, leaderless, without columns, or merges by columns anyway. Or no column had a merge
        // rule. Or the cluster may still be downgraded, as it uses neither later merge rules nor devices.
        if (
            before is not { Sites.IsEmpty: false }
            || after is not { Sites.IsEmpty: true, Leaderless: null, IsFree: false, Conflicts: not ConflictRule.Merge }
            || MergeDefinition.RulesOf(before) is not { Count: > 0 } rules
            || (OwnSite.Read(rows)?.Rules is null && rows.SizeOf(SystemTables.Devices).Rows == 0)
        )
        {
            return after;
        }

        return after with
        {
            Conflicts = ConflictRule.Merge,
            Columns = [.. after.Columns.Select(WithRule)],
        };

        Column WithRule(Column column)
        {
            var kept = column with { Merge = rules.GetValueOrDefault(column.Name) };
            return MergeDefinition.Check(kept) is null ? kept : column;
        }
    }

    /// <summary>Validates a change of the definition, and fills in its sharing state.</summary>
    /// <param name="rows">A read view.</param>
    /// <param name="known">The current table; null for a new one.</param>
    /// <param name="isForced">Whether this site overrules one that is lost.</param>
    /// <param name="after">The requested definition, and afterwards the one to store.</param>
    /// <returns>The validation error; null if it is valid.</returns>
    public static ValidationError? ValidateAndApply(
        IRowReader rows,
        Table? known,
        bool isForced,
        ref TableDefinition after
    )
    {
        var self = OwnSite.Read(rows)?.Name;
        var before = known?.Definition;
        // Case 1: the table is not shared afterwards.
        if (after.Sites.IsEmpty)
        {
            if (!isForced && before is { Sites.IsEmpty: false } && SharedLeases.HasRowOnClientLease(rows, known!.Name))
            {
                return new ValidationError(
                    "sites",
                    "can't end while rows are on leases of this site's clients, since the other sites can't follow "
                        + "those leases then: revoke the leases first, or unshare the table with --force"
                );
            }

            // With two sites the sharing ends for both, and no home is left behind.
            var leavesHomeBehind = before is { Sites.Length: > 2 } && before.Homes.Any(home => home.Site == self);
            if (!isForced && leavesHomeBehind)
            {
                return new ValidationError(
                    "home",
                    $"has rows that are written at {self}, and the other sites continue: give them away first with "
                        + "'raftctl table home'. If no other site has this table any more, unshare it with --force"
                );
            }

            return null;
        }

        if (self is null || !after.Sites.Contains(self))
        {
            return new ValidationError(
                "sites",
                self is null
                    ? "needs a name for this cluster: run 'raftctl site name NAME' first"
                    : $"must name this site, {self}, too"
            );
        }

        if (HomeDefinition.Decide(before, after, self, isForced, out var homes) is { } homeError)
        {
            return homeError;
        }

        // Case 2: the sharing starts.
        if (before is not { Sites.IsEmpty: false })
        {
            var hasRows = known is not null && rows.SizeOf(known.Name).Rows > 0;
            // The sharing starts at edition 1, after the current revision, and with a new base origin.
            var sharing = new TableSharing(1, rows.Position.Revision, SiteIds.NewBase(self, hasRows));
            after = after with { Homes = homes, Sharing = sharing };
            var hasSums = MergeDefinition.HasSums(after);
            return hasSums && after.Sites[0] != self && hasRows
                ? new ValidationError(
                    "sites",
                    $"names {after.Sites[0]} first, and the sums in the rows here would be added to those "
                        + $"there: drop the table here, and it is copied"
                )
                : null;
        }

        // Case 3: the table stays shared. Only its owner may change the definition, unless the change is forced.
        var isSame = SitesDefinition.IsSameShape(before, after) && before.Sites.SequenceEqual(after.Sites);
        // If writes to this site's homes are blocked until it has caught up, they stay blocked. That holds even if the
        // change forces a lost site out. An operator lifts the block by forcing an unchanged definition.
        var blocksHomes = before.Sharing.IsHeld && !(isForced && isSame);
        after = after with
        {
            Homes = homes,
            Sharing = before.Sharing with { Edition = before.Sharing.Edition + (isSame ? 0 : 1), IsHeld = blocksHomes },
        };
        if (isSame || before.Sites[0] == self)
        {
            return null;
        }

        // This site is not the owner, so the change must be forced, and makes this site the owner. If the former owner
        // has changed the table too, the sites then see two definitions with different owners, and report that.
        after = after with
        {
            Sites = [self, .. after.Sites.Remove(self)],
        };
        return isForced
            ? null
            : new ValidationError(
                "sites",
                $"names {before.Sites[0]} first, where the table is defined: change it there, "
                    + $"and the others follow. If that site is lost for good, add force=true"
            );
    }
}
