using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common. It
/// compares their <see cref="TableLineage"/>s, which list the sharings (periods in which a site shared the table) whose
/// rows a table has merged, and records each merge in the local one. A lineage is new while it has merged with nothing.
/// <para>
/// Example: eu and us each share a new table <c>orders</c>. Both lineages are new, so the tables merge. If each had
/// already merged with the table of a different third site, they would be unrelated, and stay apart.
/// </para>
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

    /// <summary>Decides whether another site's table may merge with the local one, before its initial copy.</summary>
    /// <param name="advertised">What the other site advertises about it.</param>
    /// <param name="theirs">Its definition there.</param>
    /// <param name="mine">Its definition here; null for none.</param>
    /// <param name="copy">The record of an earlier copy under that name; null for none.</param>
    /// <param name="site">The other site.</param>
    /// <param name="self">This site's name.</param>
    /// <returns>
    /// <c>Refusal</c> is why the tables must not merge now, or null. <c>Joins</c> is true if the local table is new,
    /// and the other one has already merged with further sharings. The local table then accepts the other's owner.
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
        // The last argument is the other site's sharing that this site has copied. It counts only if that copy was made
        // under the current local sharing.
        if (Reject(advertised, here, there, copy?.Here == here.Base ? copy.There : 0) is { } rejection)
        {
            return (rejection, false);
        }

        if (_admission.Reject(new TablePair(site.Name, advertised, mine, theirs, here, there), self) is { } blocked)
        {
            return (blocked, false);
        }

        // The other site's table is new, and the local one is not. Wait until that site has recorded that it joins this
        // table, which it does for one table only. If two unrelated tables each merged the new one on their own, their
        // rows would mix through it. A site with the first page format records no lineage, so it is not awaited.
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
        // Check again, because the link to a third site may have changed the lineage since Check read it.
        if (!isFollowed && Reject(advertised, here, there, followedBase: 0) is not null)
        {
            throw new LinkException(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var mine = table.Local.Definition;
        var merged = here.With(there);
        // This site owns the table, and a site that had left it has returned.
        if (mine.Sites[0] == self && here.ShowsReturningSite(merged))
        {
            // A third site may learn of the departure only after the return, and remove the returned site from its
            // definition. A higher edition makes it adopt the owner's list of sites again.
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

        // A new table may merge with any table. Two tables that have each merged with others stay apart.
        return here.IsNew || there.IsNew ? null : ShareAdvice.OfUnrelatedTables(advertised.Name);
    }
}
