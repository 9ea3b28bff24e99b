using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common. It
/// compares their <see cref="TableLineage"/>s, which list the sharings (periods in which a site shared the table) whose
/// rows a table has merged, and records each merge in the local one. A lineage is new while it has merged with nothing.
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class LineageTracker(LocalSite local)
{
    private readonly TableAdmission _admission = new(local);

    /// <summary>
    /// The state in which each table was last recorded. Every page lists all tables, and unchanged ones are skipped.
    /// </summary>
    private readonly Dictionary<string, (long Revision, ToldTable Told)> _recorded = new(StringComparer.Ordinal);

    /// <summary>Makes the next page check all tables again.</summary>
    public void ClearCache() => _recorded.Clear();

    /// <summary>Checks a table that is not followed yet.</summary>
    /// <param name="advertised">What the other site advertises about it.</param>
    /// <param name="theirs">Its definition there.</param>
    /// <param name="mine">Its definition here; null for none.</param>
    /// <param name="copy">The record of an earlier copy under that name; null for none.</param>
    /// <param name="site">The other site.</param>
    /// <param name="self">This site's name.</param>
    /// <returns>
    /// Why its rows must not be replicated, or null; and whether the local table joins an older sharing.
    /// </returns>
    public (string? Refusal, bool Joins) Check(
        ToldTable advertised,
        TableDefinition theirs,
        TableDefinition? mine,
        CopiedTable? copy,
        SiteRow site,
        string self
    )
    {
        using var rows = local.Store.Read();
        var here = TableLineage.Of(TableLineage.Read(rows, advertised.Name).Text, mine?.Sharing ?? default);
        var there = TableLineage.Of(advertised.Lineage, theirs.Sharing);
        if (Reject(advertised, here, there, copy?.Here == here.Base ? copy.There : 0) is { } rejection)
        {
            return (rejection, false);
        }

        if (_admission.Reject(new TablePair(site.Name, advertised, mine, theirs, here, there), self) is { } blocked)
        {
            return (blocked, false);
        }

        // A new table must choose the one table that it joins, so wait until the other site has done that. If two
        // unrelated tables chose it instead, it would connect them.
        var mustWaitForOtherSite =
            there.IsNew && !here.IsNew && !here.IsSameTable(there) && site.Format >= PageFormats.Second;
        if (mustWaitForOtherSite)
        {
            return (ShareAdvice.OfNewcomer(advertised.Name, site.Name), false);
        }

        var joinsOthers = here.IsNew && there.Merged.Any(one => one != here.Base && one != there.Base);
        return (null, joinsOthers);
    }

    /// <summary>
    /// Records in the lineage that the other site's table is merged in, before its first row arrives.
    /// </summary>
    /// <returns>The table as it is defined afterwards.</returns>
    /// <exception cref="LinkException">Another link has changed the lineage meanwhile.</exception>
    public async ValueTask<LinkedTable> RecordMergeAsync(
        LinkedTable table,
        bool isFollowed,
        string self,
        CancellationToken stop
    )
    {
        var name = table.Local.Name;
        var advertised = table.Advertised;
        if (_recorded.GetValueOrDefault(name) == (table.Local.Revision, advertised))
        {
            return table;
        }

        (string? Text, long Revision) row;
        using (var rows = local.Store.Read())
        {
            row = TableLineage.Read(rows, name);
        }

        var here = TableLineage.Of(row.Text, table.Local.Definition.Sharing);
        var there = TableLineage.Of(advertised.Lineage, table.RemoteDefinition.Sharing);
        if (!isFollowed && Reject(advertised, here, there, followedBase: 0) is not null)
        {
            throw new LinkException(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var mine = table.Local.Definition;
        var merged = here.With(there);
        // This site owns the table, and a site that had left it has returned.
        if (mine.Sites[0] == self && here.ShowsReturningSite(merged))
        {
            // A site that was away may have mistaken the old departure for a new one. A new edition restates the list
            // of sites.
            var nextEdition = mine with
            {
                Sharing = mine.Sharing with { Edition = mine.Sharing.Edition + 1 },
            };
            table = table with { Local = await local.DefineAsync(name, table.Local, nextEdition, stop) ?? table.Local };
        }

        if (merged.ToText() != row.Text)
        {
            _ = await local.ProposeAsync(merged.ToReplace(table.Local.Requirement!.Value, row.Revision), stop);
        }

        _recorded[name] = (table.Local.Revision, advertised);
        return table;
    }

    // Why two tables must stay apart; null if they may merge. The last argument is the id of the other site's sharing
    // that this site has copied; 0 for none.
    private static string? Reject(ToldTable advertised, TableLineage here, TableLineage there, ulong followedBase)
    {
        if (here.IsSameTable(there))
        {
            return null;
        }

        if (here.HasLeft(there, advertised.Follows))
        {
            return ShareAdvice.OfLeftHere(advertised.Name);
        }

        if (there.HasLeft(here, followedBase))
        {
            return ShareAdvice.OfLeftThere(advertised.Name);
        }

        // A newly shared table is meant to merge with the first one that it meets.
        return here.IsNew || there.IsNew ? null : ShareAdvice.OfUnrelatedTables(advertised.Name);
    }
}
