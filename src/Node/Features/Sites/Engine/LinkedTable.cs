using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A table that this site and another one share, and on whose definition they agree, so that it can be replicated.
/// <see cref="DefinitionSync"/> makes these from each response of the other site.
/// </summary>
/// <param name="Advertised">Everything that the other site advertised about it.</param>
internal sealed record LinkedTable(Table Local, TableDefinition RemoteDefinition, AdvertisedTable Advertised)
{
    /// <summary>
    /// The entry that is stored in <see cref="SiteRow.Copied"/> once the table's initial copy is complete. It has the
    /// ids (bases) that the two sites drew when they started to share the table.
    /// </summary>
    public CopiedTable CopyRecord => new(Local.Name, Local.Definition.Sharing.Base, RemoteDefinition.Sharing.Base);

    public bool HasOtherHomes =>
        !Local.Definition.Homes.IsEmpty && !Local.Definition.Homes.SequenceEqual(RemoteDefinition.Homes);

    public HomeMove WithHomes(ImmutableArray<TableHome> homes) => new(Local, Local.Definition with { Homes = homes });
}
