using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common.
/// Otherwise a site that was away while a table was dropped and recreated would pour the old rows into the new table.
/// <para>
/// <see cref="DefinitionSync"/> calls <see cref="Check"/> before it adopts the other site's definition, as long as the
/// table is not followed (its initial copy is not complete). After the definition it calls
/// <see cref="RecordMergeAsync"/>, even for a followed table, because the other site's table may have merged with
/// further ones since.
/// </para>
/// </summary>
/// <remarks>
/// A sharing is one period in which one site shares a table, and its id is called its base. A table's
/// <see cref="TableLineage"/> lists the sharings whose rows it has merged. The table is new while that list is empty,
/// and established afterwards. Two tables are decided as follows:
/// <list type="bullet">
/// <item>They have a sharing in common: they are the same table, and merge.</item>
/// <item>One of the two sites has left the other's table: they stay apart.</item>
/// <item>Only the other is new: this site waits for the other site to record the merge.</item>
/// <item>The local one is new: they merge, unless <c>TableAdmission</c> finds that deleted rows could return.</item>
/// <item>Both are established: they are unrelated, and stay apart.</item>
/// </list>
/// </remarks>
internal sealed class LineageTracker(LocalSite local)
{
    /// <summary>Takes the place of a base when no sharing was copied.</summary>
    private const ulong NoCopy = 0;

    private readonly TableAdmission _admission = new(local);

    /// <summary>
    /// The state in which each table was last recorded. Every page lists all tables, and unchanged ones are skipped.
    /// </summary>
    private readonly Dictionary<string, (long Revision, AdvertisedTable Advertised)> _lastRecorded = new(
        StringComparer.Ordinal
    );

    /// <summary>Makes the next page check all tables again.</summary>
    public void ClearCache() => _lastRecorded.Clear();

    /// <summary>Decides whether another site's table may merge with the local one, before its initial copy.</summary>
    /// <param name="advertised">What the other site advertises about it.</param>
    /// <param name="localDefinition">Its definition here; null for none.</param>
    /// <param name="copy">The record of an earlier copy under that name; null for none.</param>
    /// <param name="site">The local row about the other site.</param>
    /// <returns>
    /// <c>Rejection</c> is why the tables must not merge now, or null. <c>IsJoining</c> is true if the local table is
    /// new, and the other one has already merged with further sharings. The local table then adopts the other's owner:
    /// the first of its sites, where the definition is changed.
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

        // A lineage is built from its stored text and the table's current sharing, the default for a missing table.
        var localLineage = TableLineage.OfSharing(
            TableLineage.Read(rows, advertised.Name).Text,
            localDefinition?.Sharing ?? default
        );
        var remoteLineage = TableLineage.OfSharing(advertised.Lineage, remoteDefinition.Sharing);

        var copiedRemoteBase = RemoteBaseCopiedInto(localLineage.Base, copy);
        if (FindReasonToStayApart(advertised, localLineage, remoteLineage, copiedRemoteBase) is { } rejection)
        {
            return (rejection, IsJoining: false);
        }

        // Even tables that may merge are blocked if that could bring deleted rows back.
        var pair = new TablePair(site.Name, advertised, localDefinition, remoteDefinition, localLineage, remoteLineage);
        if (_admission.Reject(pair, self) is { } blocked)
        {
            return (blocked, IsJoining: false);
        }

        if (MustWaitForRemoteJoin(localLineage, remoteLineage))
        {
            return (ShareAdvice.OfNewcomer(advertised.Name, site.Name), IsJoining: false);
        }

        return (Rejection: null, IsJoiningEstablishedTable(localLineage, remoteLineage));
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
        if (_lastRecorded.GetValueOrDefault(name) == (table.Local.Revision, advertised))
        {
            return table;
        }

        var row = ReadLineageRow(name);
        var localLineage = TableLineage.OfSharing(row.Text, table.Local.Definition.Sharing);
        var remoteLineage = TableLineage.OfSharing(advertised.Lineage, table.RemoteDefinition.Sharing);

        // The link to a third site may have changed the lineage since Check read it.
        if (!isFollowed)
        {
            ThrowIfNoLongerMergeable(advertised, localLineage, remoteLineage);
        }

        // The merged lineage lists the sharings of both tables. The table's owner is the first of its sites.
        var merged = localLineage.MergedWith(remoteLineage);
        var isTableOwner = table.Local.Definition.Sites[0] == self;
        if (isTableOwner && localLineage.ShowsReturningSite(merged))
        {
            table = await RaiseEditionAsync(table, stop);
        }

        var hasLineageChanged = merged.ToText() != row.Text;
        if (hasLineageChanged)
        {
            // The write fails if the lineage's row or the table has changed since they were read.
            _ = await local.ProposeAsync(merged.ToConditionalWrite(table.Local.Requirement!.Value, row.Revision), stop);
        }

        _lastRecorded[name] = (table.Local.Revision, advertised);
        return table;
    }

    /// <summary>With the reason <c>Starting</c>, the link retries without reporting a fault.</summary>
    private static void ThrowIfNoLongerMergeable(
        AdvertisedTable advertised,
        TableLineage localLineage,
        TableLineage remoteLineage
    )
    {
        // Only the lineages are compared again. Check has already judged any earlier copy, and passing NoCopy can't add
        // a rejection.
        if (FindReasonToStayApart(advertised, localLineage, remoteLineage, copiedRemoteBase: NoCopy) is not null)
        {
            throw new LinkException(
                LinkReason.Starting,
                $"the table {advertised.Name} has merged with another one meanwhile"
            );
        }
    }

    /// <summary>
    /// Raises the edition (the definition's change counter) after some site B has left the table and returned. A third
    /// site may learn of the departure only now, and remove B from its own definition. The higher edition makes it
    /// adopt the owner's list of sites again, which has B.
    /// </summary>
    private async ValueTask<LinkedTable> RaiseEditionAsync(LinkedTable table, CancellationToken stop)
    {
        var current = table.Local.Definition;
        var next = current with { Sharing = current.Sharing with { Edition = current.Sharing.Edition + 1 } };

        // The result is null if a client has just dropped the table.
        var redefined = await local.DefineAsync(table.Local.Name, table.Local, next, stop);
        return table with { Local = redefined ?? table.Local };
    }

    /// <summary>
    /// Whether the local table is new, and the other has merged with some sharing besides the two that meet here.
    /// </summary>
    private static bool IsJoiningEstablishedTable(TableLineage localLineage, TableLineage remoteLineage) =>
        localLineage.IsNew
        && remoteLineage.Merged.Any(sharing => sharing != localLineage.Base && sharing != remoteLineage.Base);

    private (string? Text, long Revision) ReadLineageRow(string table)
    {
        using var rows = local.Store.Read();
        return TableLineage.Read(rows, table);
    }

    /// <summary>
    /// Whether the other site's table is new, and must first record that it joins the established local one.
    /// </summary>
    /// <remarks>
    /// Example: A and B have unrelated, established tables, and C shares a new one of that name with both. If A and B
    /// each merged with it, their rows would mix through C. So both wait for C, which joins only one of them. That one
    /// then has a sharing in common with C, which ends its wait.
    /// </remarks>
    private static bool MustWaitForRemoteJoin(TableLineage localLineage, TableLineage remoteLineage) =>
        remoteLineage.IsNew && !localLineage.IsNew && !localLineage.IsSameTable(remoteLineage);

    /// <summary>
    /// The other site's sharing that this site has copied into its current one, <paramref name="localBase"/>. It is
    /// <see cref="NoCopy"/> if there is no copy, or only one into an earlier local sharing.
    /// </summary>
    private static ulong RemoteBaseCopiedInto(ulong localBase, CopiedTable? copy) =>
        copy is not null && copy.LocalBase == localBase ? copy.RemoteBase : NoCopy;

    /// <summary>Why two tables must stay apart; null if they may merge.</summary>
    /// <param name="advertised">What the other site advertises about its table.</param>
    /// <param name="copiedRemoteBase">The other site's sharing that this site has copied.</param>
    private static string? FindReasonToStayApart(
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

        // A site that has left a table stays out until the owner has added it again. To tell that, HasLeft must know
        // which of the leaving site's sharings the remaining site has copied.
        var hasThisSiteLeft = localLineage.HasLeft(remoteLineage, copiedByOther: advertised.CopiedRequesterBase);
        if (hasThisSiteLeft)
        {
            return ShareAdvice.OfLeftHere(advertised.Name);
        }

        var hasRemoteSiteLeft = remoteLineage.HasLeft(localLineage, copiedByOther: copiedRemoteBase);
        if (hasRemoteSiteLeft)
        {
            return ShareAdvice.OfLeftThere(advertised.Name);
        }

        // A new table may merge with any table. Two tables that have each merged with others stay apart.
        return localLineage.IsNew || remoteLineage.IsNew ? null : ShareAdvice.OfUnrelatedTables(advertised.Name);
    }
}
