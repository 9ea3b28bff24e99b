using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>A table on whose definition two sites agree.</summary>
/// <param name="Local">The table in this cluster.</param>
/// <param name="RemoteDefinition">Its definition at the other site.</param>
/// <param name="Advertised">Everything that the other site advertised about it.</param>
internal sealed record LinkedTable(Table Local, TableDefinition RemoteDefinition, AdvertisedTable Advertised)
{
    /// <summary>
    /// Names the table, and the ids of its sharings here and there. When the initial copy is complete, this site stores
    /// that in its own row about the other site (<see cref="SiteRow.Copied"/>).
    /// </summary>
    public CopiedTable CopyRecord => new(Local.Name, Local.Definition.Sharing.Base, RemoteDefinition.Sharing.Base);
}
