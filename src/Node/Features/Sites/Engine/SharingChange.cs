using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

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
/// <item><see cref="RetainMergeRules"/> and <see cref="RecordEnd"/> complete a definition whose sharing has ended.
/// Links also call these two when another site leaves.</item>
/// </list>
/// </remarks>
internal static class SharingChange
{
    /// <summary>
    /// After a forced failover, an edition is this much higher. It then wins over the editions that the lost owner has
    /// not sent, where equal ones would stop the table.
    /// </summary>
    private const int StepPastLostOwner = 1000;

    /// <summary>
    /// Whether a later definition was made after a forced failover, without the last changes of an earlier one. Its
    /// lead then falls short of a multiple of <see cref="StepPastLostOwner"/>, by one for each change that it lacks.
    /// </summary>
    public static bool Overrules(TableDefinition later, TableDefinition earlier) =>
        (later.Sharing.Edition - earlier.Sharing.Edition) % StepPastLostOwner > StepPastLostOwner / 2;

    /// <summary>Notes in a changed definition whether this site takes part in a failover now.</summary>
    public static TableDefinition RecordChange(IRowReader rows, TableDefinition? before, TableDefinition after)
    {
        if (
            after.Sites.IsEmpty
            || before is not { Sites.IsEmpty: false }
            || after.Sharing.Edition == before.Sharing.Edition
        )
        {
            return after;
        }

        var self = OwnSite.Read(rows)!;
        var failover = KnownFailovers
            .Read(rows)
            .Among(after)
            .FirstOrDefault(one => one.PartnerOf(self.Name) is not null);
        var change = failover is null ? null : new FailoverChange(failover.Turn, self.Id);
        return after with { Sharing = after.Sharing with { OwnChange = change } };
    }

    /// <summary>Whether a definition is the stored one, apart from lacking its sites and perhaps its rules.</summary>
    /// <param name="before">The current definition, which is shared.</param>
    /// <param name="requested">A definition without <c>sites</c>.</param>
    public static bool OnlyLacksSharing(TableDefinition before, TableDefinition requested) =>
        SitesDefinition.IsSameShape(requested, SitesDefinition.Unshared(before))
        || SitesDefinition.IsSameShape(requested, before);

    /// <summary>
    /// Notes in a definition when its sharing ended, and carries that note over until the table is shared again. The
    /// note serves only operators: an implied end may be an accident, so they are warned of it for a day.
    /// </summary>
    /// <param name="before">The current definition; null for a new table.</param>
    /// <param name="now">The time, in microseconds since 1970.</param>
    /// <param name="isImplied">Whether a request omits <c>sites</c>. One that states them confirms the end.</param>
    /// <param name="forcedAt">The current revision if the change is forced, for <see cref="ResumeRule"/>.</param>
    public static TableDefinition RecordEnd(
        TableDefinition? before,
        TableDefinition after,
        long now,
        bool isImplied,
        long? forcedAt = null
    )
    {
        var isShared = !after.Sites.IsEmpty;
        if (isShared)
        {
            return after with { SharingEnd = null };
        }

        var endsNow = before is { Sites.IsEmpty: false };
        if (endsNow)
        {
            var end = new SharingEnd(now, isImplied) { Forced = forcedAt is { } at ? (before!.Conflicts, at) : null };
            return after with { SharingEnd = end };
        }

        // The table stays unshared. An earlier end stays implied until a request confirms it.
        var earlier = before?.SharingEnd;
        var carriedOver = earlier is null ? null : earlier with { IsImplied = earlier.IsImplied && isImplied };
        return after with { SharingEnd = carriedOver };
    }

    /// <summary>
    /// Gives a table its former conflict rule when it is shared with the replacement of a lost site: the last sharing
    /// was ended by force, and a site of the new one was not linked then. This site is the home of all rows.
    /// </summary>
    /// <param name="after">A definition that states no rule.</param>
    public static TableDefinition ResumeRule(IRowReader rows, TableDefinition? before, TableDefinition after)
    {
        if (before?.SharingEnd?.Forced is not var (rule, endedAt) || OwnSite.Read(rows)?.Name is not { } self)
        {
            return after;
        }

        return after.Sites.All(site => site == self || LinkedAt(site) <= endedAt)
            ? after
            : after with
            {
                Conflicts = rule,
                Homes = rule == ConflictRule.Home ? [new TableHome("", self, Turn: 1, From: null)] : [],
            };

        long? LinkedAt(string site) =>
            rows.Get(SystemTables.Sites, Encoding.UTF8.GetBytes(site), rows.Position.Revision)?.Created;
    }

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

    /// <summary>
    /// Keeps the columns' merge rules in a definition whose sharing ends, because devices' uploads and a later sharing
    /// merge by them. Any other definition is returned unchanged.
    /// </summary>
    /// <param name="before">The current definition; null for a new table.</param>
    public static TableDefinition RetainMergeRules(IRowReader rows, TableDefinition? before, TableDefinition after)
    {
        var endsSharing = before is { Sites.IsEmpty: false } && after.Sites.IsEmpty;
        // The new definition needs columns to carry rules, and must not already have its own way to merge.
        var canTakeRules = after is { Leaderless: null, IsFree: false, Conflicts: not ConflictRule.Merge };
        if (!endsSharing || !canTakeRules || MergeDefinition.RulesOf(before!) is not { Count: > 0 } rules)
        {
            return after;
        }

        if (WouldRulesPreventDowngrade(rows))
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
            // A rule that does not suit the column's new definition is dropped.
            var kept = column with
            {
                Merge = rules.GetValueOrDefault(column.Name),
            };
            return MergeDefinition.Check(kept) is null ? kept : column;
        }
    }

    /// <summary>Validates a change of the definition, and fills in its sharing state.</summary>
    /// <param name="currentTable">The current table; null for a new one.</param>
    /// <param name="isForced">Whether an operator overrides the checks, as when another site is lost.</param>
    /// <param name="isEnsure">Whether the request ensures the table.</param>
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

        if (!isForced && FindOlderSite(rows, after, self) is { } older)
        {
            return new ValidationError(
                "columns",
                $"need state version {after.StateVersionOfColumns} at every site: upgrade {older}, and run "
                    + "'raftctl upgrade finish' there"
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

    /// <summary>A site that is too old for the columns' types. One that has never responded (id 0) passes.</summary>
    private static string? FindOlderSite(IRowReader rows, TableDefinition definition, string self) =>
        definition.Sites.FirstOrDefault(site =>
            site != self
            && SiteRow.Read(rows, site) is { Id: not 0 } other
            && other.Format < PageFormats.OfNode(definition.StateVersionOfColumns)
        );

    /// <summary>
    /// Whether the cluster could still be downgraded to release 0.2.0, which can't read merge rules in an unshared
    /// table. Keeping the rules would end that, so the caller drops them. It can be downgraded while it has no device,
    /// and still uses the first version of the logic that merges rows (for which <c>MergeRulesVersion</c> is null).
    /// </summary>
    private static bool WouldRulesPreventDowngrade(IRowReader rows) =>
        OwnSite.Read(rows)?.MergeRulesVersion is null && rows.SizeOf(SystemTables.Devices).Rows == 0;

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
    /// table whose sites all unite their changes.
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
        // Homes are not compared, and moving one needs neither the owner nor a new edition: each has its own counter.
        var self = OwnSite.Read(rows)!;
        var requestedSites = after.Sites;
        var isUnchanged = SitesDefinition.IsSameShape(before, after) && before.Sites.SequenceEqual(requestedSites);
        var unites = AllUnite(rows, requestedSites);
        var owner = failovers.OwnerOf(before, self.Name);
        if (!isUnchanged && owner != self.Name)
        {
            if (isForced)
            {
                // This site becomes the owner, by moving to the front.
                after = after with
                {
                    Sites = [self.Name, .. after.Sites.Remove(self.Name)],
                };
            }
            else if (ValidateWidening(before, after, owner, unites, isEnsure) is { } error)
            {
                return error;
            }
        }

        var step = failovers.OfStandby(before.Sites[0], before) is { IsForced: true } ? StepPastLostOwner : 1;
        var needsEdition = !before.Sites.SequenceEqual(after.Sites) || !(unites || isUnchanged);
        var sharing = before.Sharing with
        {
            Edition = before.Sharing.Edition + (needsEdition ? step : 0),
            // After a restore or a rollback, IsHeld blocks the writes to the rows whose home this site is, until it has
            // caught up with all other sites. Forcing an unchanged definition is how an operator lifts that block.
            IsHeld = before.Sharing.IsHeld && !(isForced && isUnchanged),
            Changes = RecordChanges(rows, before, after, requestedSites, self.Id),
        };
        after = after with { Sharing = sharing };
        return null;
    }

    private static bool AllUnite(IRowReader rows, IEnumerable<string> sites) =>
        PageFeatures.Of(PageFormats.OfAll(rows, sites)).UnitedDefinitions;

    /// <summary>Once a table has recorded changes, it records all, or an earlier one would win over this one.</summary>
    /// <param name="requestedSites">The sites in the request's order, which a forced change may have altered.</param>
    private static string? RecordChanges(
        IRowReader rows,
        TableDefinition before,
        TableDefinition after,
        IEnumerable<string> requestedSites,
        ulong selfId
    )
    {
        var changes = before.Sharing.Changes;
        if (!SitesDefinition.IsSameShape(before, after) && (changes is not null || AllUnite(rows, after.Sites)))
        {
            changes = DefinitionChanges.Of(before).Record(before, after, selfId).ToText();
        }

        // A new site has yet to report its release, and has made no concurrent change.
        var staying = before.Sites.Intersect(after.Sites);
        return !before.Sites.SequenceEqual(requestedSites) && (changes is not null || AllUnite(rows, staying))
            ? DefinitionChanges.Parse(changes).RecordSites(before.Sites, after.Sites, selfId).ToText()
            : changes;
    }

    /// <summary>Validates a change at a site that is not the owner.</summary>
    private static ValidationError? ValidateWidening(
        TableDefinition before,
        TableDefinition after,
        string owner,
        bool unites,
        bool isEnsure
    )
    {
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
                    + (unites ? "" : ", once all have state version 10")
                : $"names {first} first, which has failed over: change the table at {owner}"
        );
}
