using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// What a table's definition keeps when a client or another site ends its sharing, and what a later sharing resumes.
/// </summary>
internal static class EndedSharing
{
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
    /// Keeps the columns' merge rules in a definition whose sharing ends, because devices' uploads and a later sharing
    /// merge by them. Any other definition is returned unchanged.
    /// </summary>
    /// <param name="before">The current definition; null for a new table.</param>
    public static TableDefinition RetainMergeRules(TableDefinition? before, TableDefinition after)
    {
        var endsSharing = before is { Sites.IsEmpty: false } && after.Sites.IsEmpty;
        // The new definition needs columns to carry rules, and must not already have its own way to merge.
        var canTakeRules = after is { Leaderless: null, IsFree: false, Conflicts: not ConflictRule.Merge };
        if (!endsSharing || !canTakeRules || MergeDefinition.RulesOf(before!) is not { Count: > 0 } rules)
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
}
