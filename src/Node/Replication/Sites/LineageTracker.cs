using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common. It
/// compares their <see cref="TableLineage"/>s, which list the sharings (periods in which a site shared the table) whose
/// rows a table has merged, and records each merge in the local one. A lineage is new while it has merged with nothing.
/// <para>
/// Example: sites A and B each share a new table <c>orders</c>. Both lineages are new, so the tables merge. If each had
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
    private readonly Dictionary<string, (long Revision, AdvertisedTable Advertised)> _recorded = new(
        StringComparer.Ordinal
    );

    /// <summary>Makes the next page check all tables again.</summary>
    public void ClearCache() => _recorded.Clear();

    /// <summary>Decides whether another site's table may merge with the local one, before its initial copy.</summary>
    /// <param name="advertised">What the other site advertises about it.</param>
    /// <param name="remoteDefinition">Its definition there.</param>
    /// <param name="localDefinition">Its definition here; null for none.</param>
    /// <param name="copy">The record of an earlier copy under that name; null for none.</param>
    /// <param name="site">The other site.</param>
    /// <param name="self">This site's name.</param>
    /// <returns>
    /// <c>Rejection</c> is why the tables must not merge now, or null. <c>IsJoining</c> is true if the local table is
    /// new, and the other one has already merged with further sharings. The local table then accepts the other's owner.
    /// </returns>
    public (string? Rejection, bool IsJoining) Check(
        AdvertisedTable advertised,
        TableDefinition remoteDefinition,
        TableDefinition? localDefinition,
        CopiedTable? copy,
        SiteRow site,
        string self
    )
    {
        using var rows = local.Store.Read();
        var localLineage = TableLineage.Of(
            TableLineage.Read(rows, advertised.Name).Text,
            localDefinition?.Sharing ?? default
        );
        var remoteLineage = TableLineage.Of(advertised.Lineage, remoteDefinition.Sharing);
        // A sharing's id is its base. The record of a copy has the local base (Here) and the other site's (There). A
        // copy under an earlier local sharing does not count, which gives 0.
        var copiedRemoteBase = copy?.Here == localLineage.Base ? copy.There : 0;
        if (Reject(advertised, localLineage, remoteLineage, copiedRemoteBase) is { } rejection)
        {
            return (rejection, false);
        }

        // Even tables that may merge are blocked if that could bring deleted rows back.
        var pair = new TablePair(site.Name, advertised, localDefinition, remoteDefinition, localLineage, remoteLineage);
        if (_admission.Reject(pair, self) is { } blocked)
        {
            return (blocked, false);
        }

        // The other site's table is new, and the local one is not. Wait until that site has recorded that it joins this
        // table, which it does for one table only. If two unrelated tables each merged the new one on their own, their
        // rows would mix through it. A site with the first page format records no lineage, so it is not awaited.
        var isRemoteJoining = remoteLineage.IsNew && !localLineage.IsNew && !localLineage.IsSameTable(remoteLineage);
        if (isRemoteJoining && site.Format >= PageFormats.Second)
        {
            return (ShareAdvice.OfNewcomer(advertised.Name, site.Name), false);
        }

        var isJoining =
            localLineage.IsNew
            && remoteLineage.Merged.Any(sharing => sharing != localLineage.Base && sharing != remoteLineage.Base);
        return (null, isJoining);
    }

    /// <summary>
    /// Records in the lineage that the other site's table is merged in, before its first row arrives.
    /// <paramref name="isFollowed"/> is true if its initial copy is complete, so that the tables have merged already.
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

        var row = ReadLineageRow(name);
        var localLineage = TableLineage.Of(row.Text, table.Local.Definition.Sharing);
        var remoteLineage = TableLineage.Of(advertised.Lineage, table.RemoteDefinition.Sharing);
        // Check again, because the link to a third site may have changed the lineage since Check read it.
        if (!isFollowed && Reject(advertised, localLineage, remoteLineage, copiedRemoteBase: 0) is not null)
        {
            throw new LinkException(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var localDefinition = table.Local.Definition;
        var merged = localLineage.With(remoteLineage);
        var isOwner = localDefinition.Sites[0] == self;
        if (isOwner && localLineage.ShowsReturningSite(merged))
        {
            // A site has left the table and returned. A third site may learn of the departure only after the return,
            // and remove the returned site from its definition. A higher edition makes it adopt the owner's list of
            // sites again.
            var nextEdition = localDefinition with
            {
                Sharing = localDefinition.Sharing with { Edition = localDefinition.Sharing.Edition + 1 },
            };
            table = table with { Local = await local.DefineAsync(name, table.Local, nextEdition, stop) ?? table.Local };
        }

        if (merged.ToText() != row.Text)
        {
            // The transaction writes the lineage only if neither its row nor the table has changed since they were
            // read.
            _ = await local.ProposeAsync(merged.ToReplace(table.Local.Requirement!.Value, row.Revision), stop);
        }

        _recorded[name] = (table.Local.Revision, advertised);
        return table;
    }

    private (string? Text, long Revision) ReadLineageRow(string table)
    {
        using var rows = local.Store.Read();
        return TableLineage.Read(rows, table);
    }

    /// <summary>
    /// Why two tables must stay apart; null if they may merge. <c>copiedRemoteBase</c> is the other site's sharing that
    /// this site has copied, and <c>advertised.Follows</c> is the local one that the other site has copied; 0 for none.
    /// </summary>
    private static string? Reject(
        AdvertisedTable advertised,
        TableLineage localLineage,
        TableLineage remoteLineage,
        ulong copiedRemoteBase
    )
    {
        if (localLineage.IsSameTable(remoteLineage))
        {
            return null;
        }

        if (localLineage.HasLeft(remoteLineage, advertised.Follows))
        {
            return ShareAdvice.OfLeftHere(advertised.Name);
        }

        if (remoteLineage.HasLeft(localLineage, copiedRemoteBase))
        {
            return ShareAdvice.OfLeftThere(advertised.Name);
        }

        // A new table may merge with any table. Two tables that have each merged with others stay apart.
        return localLineage.IsNew || remoteLineage.IsNew ? null : ShareAdvice.OfUnrelatedTables(advertised.Name);
    }
}
