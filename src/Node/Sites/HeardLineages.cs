using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Sites;

/// <summary>Keeps another site's table apart from the one here if the two have only their name in common.</summary>
/// <param name="local">This cluster.</param>
internal sealed class HeardLineages(LocalSite local)
{
    private readonly TableAdmission _admission = new(local);

    /// <summary>Each page has all tables, and most of them are as they were.</summary>
    private readonly Dictionary<string, (long Revision, ToldTable Told)> _noted = new(StringComparer.Ordinal);

    /// <summary>Has the next page look at all tables again.</summary>
    public void Forget() => _noted.Clear();

    /// <summary>Checks a table that is not followed yet.</summary>
    /// <param name="told">What the other site says of it.</param>
    /// <param name="theirs">Its definition there.</param>
    /// <param name="mine">Its definition here; null for none.</param>
    /// <param name="copy">What was copied under that name; null for nothing.</param>
    /// <param name="site">The other site.</param>
    /// <param name="own">This site's name.</param>
    /// <returns>Why its rows must stay there, or null; and whether the table here joins an older sharing.</returns>
    public (string? Refusal, bool Joins) Check(
        ToldTable told, TableDefinition theirs, TableDefinition? mine, CopiedTable? copy, SiteRow site, string own)
    {
        using var rows = local.Store.Read();
        var here = TableLineage.Of(TableLineage.Read(rows, told.Name).Text, mine?.Sharing ?? default);
        var there = TableLineage.Of(told.Lineage, theirs.Sharing);
        if (Refuse(told, here, there, copy?.Here == here.Base ? copy.There : 0) is { } refusal)
        {
            return (refusal, false);
        }

        if (_admission.Refuse(new TableMeeting(site.Name, told, mine, theirs, here, there), own) is { } held)
        {
            return (held, false);
        }

        // A new table chooses the one that it joins. If two chose it, it would connect them.
        var isAwaited = there.IsNew && !here.IsNew && !here.IsSameTable(there) && site.Format >= PageFormats.Second;
        return isAwaited
            ? (ShareAdvice.OfNewcomer(told.Name, site.Name), false)
            : (null, here.IsNew && there.Merged.Any(one => one != here.Base && one != there.Base));
    }

    /// <summary>Notes that the rows of the other site's table may come, before the first one does.</summary>
    /// <returns>The table as it is defined afterwards.</returns>
    /// <exception cref="LinkFault">Another link has changed the lineage meanwhile.</exception>
    public async ValueTask<LinkedTable> NoteAsync(
        LinkedTable table, bool isFollowed, string own, CancellationToken stop)
    {
        var (name, told) = (table.Here.Name, table.Told);
        if (_noted.GetValueOrDefault(name) == (table.Here.Revision, told))
        {
            return table;
        }

        (string? Text, long Revision) row;
        using (var rows = local.Store.Read())
        {
            row = TableLineage.Read(rows, name);
        }

        var here = TableLineage.Of(row.Text, table.Here.Definition.Sharing);
        var there = TableLineage.Of(told.Lineage, table.There.Sharing);
        if (!isFollowed && Refuse(told, here, there, followed: 0) is not null)
        {
            throw new LinkFault(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var (mine, both) = (table.Here.Definition, here.With(there));
        if (mine.Sites[0] == own && here.SeesReturnIn(both))
        {
            // A site that was away may have taken the old departure for a new one. An edition states the sites again.
            var stated = mine with { Sharing = mine.Sharing with { Edition = mine.Sharing.Edition + 1 } };
            table = table with { Here = await local.DefineAsync(name, table.Here, stated, stop) ?? table.Here };
        }

        if (both.ToText() != row.Text)
        {
            _ = await local.ProposeAsync(both.ToReplace(table.Here.Requirement!.Value, row.Revision), stop);
        }

        _noted[name] = (table.Here.Revision, told);
        return table;
    }

    private static string? Refuse(ToldTable told, TableLineage here, TableLineage there, ulong followed)
    {
        if (here.IsSameTable(there))
        {
            return null;
        }

        if (here.HasLeft(there, told.Follows))
        {
            return ShareAdvice.OfLeftHere(told.Name);
        }

        if (there.HasLeft(here, followed))
        {
            return ShareAdvice.OfLeftThere(told.Name);
        }

        // Whoever shares a table wants it merged with the first one that it meets.
        return here.IsNew || there.IsNew ? null : ShareAdvice.OfNamesake(told.Name);
    }
}
