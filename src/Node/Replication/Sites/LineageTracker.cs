using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common. It
/// compares their <see cref="TableLineage"/>s, which list the sharings (periods in which a site shared the table) whose
/// rows a table has merged, and records each merge in the local one. Each sharing has an id, its base. A table counts
/// as new while it has merged with nothing, and two tables are the same if their lineages have a sharing in common.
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
    /// <param name="site">The local row about the other site.</param>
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

        // Of combines a lineage's stored text with the table's current sharing. A missing table has the default one.
        var localLineage = TableLineage.Of(
            TableLineage.Read(rows, advertised.Name).Text,
            localDefinition?.Sharing ?? default
        );
        var remoteLineage = TableLineage.Of(advertised.Lineage, remoteDefinition.Sharing);

        // Which of the other site's sharings this site has copied; 0 for none. The record of a copy has the bases of
        // the local sharing (Here) and of the remote one (There). A copy into an earlier local sharing does not count.
        var copiedRemoteBase = copy?.Here == localLineage.Base ? copy.There : 0;
        if (Reject(advertised, localLineage, remoteLineage, copiedRemoteBase) is { } rejection)
        {
            return (rejection, IsJoining: false);
        }

        // Even tables that may merge are blocked if that could bring deleted rows back.
        var pair = new TablePair(site.Name, advertised, localDefinition, remoteDefinition, localLineage, remoteLineage);
        if (_admission.Reject(pair, self) is { } blocked)
        {
            return (blocked, IsJoining: false);
        }

        if (MustWaitForRemoteJoin(localLineage, remoteLineage, site))
        {
            return (ShareAdvice.OfNewcomer(advertised.Name, site.Name), IsJoining: false);
        }

        // The other table is established if it has merged with any sharing besides the two that meet here.
        var isJoining =
            localLineage.IsNew
            && remoteLineage.Merged.Any(sharing => sharing != localLineage.Base && sharing != remoteLineage.Base);
        return (Rejection: null, isJoining);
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

        // Check again, because the link to a third site may have changed the lineage since Check read it. The reason
        // Starting makes the link retry without reporting a fault, and Check then decides with the record of the copy.
        if (!isFollowed && Reject(advertised, localLineage, remoteLineage, copiedRemoteBase: 0) is not null)
        {
            throw new LinkException(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var localDefinition = table.Local.Definition;
        var merged = localLineage.With(remoteLineage);
        var isTableOwner = localDefinition.Sites[0] == self;
        if (isTableOwner && localLineage.ShowsReturningSite(merged))
        {
            // The merge adds a second sharing of some site B, so B has left the table and returned. A third site may
            // learn of the departure only now, and remove B from its definition. A higher edition makes it adopt the
            // owner's list of sites again, which has B.
            var nextEdition = localDefinition with
            {
                Sharing = localDefinition.Sharing with { Edition = localDefinition.Sharing.Edition + 1 },
            };

            // DefineAsync returns the table as it is afterwards; null if a client has just dropped it.
            var redefined = await local.DefineAsync(name, table.Local, nextEdition, stop);
            table = table with { Local = redefined ?? table.Local };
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
    /// Whether the other site's table is new, and must first record that it joins the established local one. It does
    /// that for one table only. If two unrelated tables each merged the new one on their own, their rows would mix
    /// through it. Once it has joined, the two lineages show the same table, which ends the wait.
    /// </summary>
    private static bool MustWaitForRemoteJoin(TableLineage localLineage, TableLineage remoteLineage, SiteRow site)
    {
        var isRemoteJoining = remoteLineage.IsNew && !localLineage.IsNew && !localLineage.IsSameTable(remoteLineage);

        // A site of an older release records no lineage, so the wait for it would never end.
        var recordsLineage = site.Format >= PageFormats.Second;
        return isRemoteJoining && recordsLineage;
    }

    /// <summary>
    /// Why two tables must stay apart; null if they may merge. <c>copiedRemoteBase</c> is the other site's sharing that
    /// this site has copied; 0 for none.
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

        // A site that has left a table stays out until the owner adds it again. That needs a higher edition, and that
        // the other site has noticed the departure. It has not while it still follows its copy of the ended sharing. So
        // HasLeft is told which sharing the other site has copied.
        var copiedLocalBase = advertised.Follows;
        if (localLineage.HasLeft(remoteLineage, copiedByOther: copiedLocalBase))
        {
            return ShareAdvice.OfLeftHere(advertised.Name);
        }

        // The same with the roles swapped: the other site has left the local table.
        if (remoteLineage.HasLeft(localLineage, copiedByOther: copiedRemoteBase))
        {
            return ShareAdvice.OfLeftThere(advertised.Name);
        }

        // A new table may merge with any table. Two tables that have each merged with others stay apart.
        return localLineage.IsNew || remoteLineage.IsNew ? null : ShareAdvice.OfUnrelatedTables(advertised.Name);
    }
}
