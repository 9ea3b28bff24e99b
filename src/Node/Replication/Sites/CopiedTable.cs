using System.Text.Json.Serialization;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Records that a table's initial copy from a site is complete. It becomes invalid when either side starts a new
/// sharing of the table, that is, unshares it and shares it again.
/// <para>
/// Example: site A shares <c>orders</c> under the base origin A1, and B under B1. Once A has copied the table from B,
/// its row for B has an entry with <c>Here</c> A1 and <c>There</c> B1.
/// </para>
/// </summary>
/// <param name="Table">Its name.</param>
/// <param name="Here">
/// The id (base origin) of its sharing in this cluster; 0 if the table is no longer followed.
/// </param>
/// <param name="There">The id of its sharing at the other site.</param>
/// <param name="Silent">
/// Normally 0. If the other site stops advertising the table, it has either left the table, or this site was removed
/// from it. Until a page shows which, the id moves from <c>Here</c> to this field. That stops the link from following
/// the table, and still tells which local sharing the open question is about.
/// </param>
internal sealed record CopiedTable(
    string Table,
    ulong Here,
    ulong There,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] ulong Silent = 0
)
{
    /// <summary>The same entry for a table whose changes the link no longer applies.</summary>
    public CopiedTable Unfollowed() => this with { Here = 0 };

    /// <summary>
    /// Like <see cref="Unfollowed"/>, but it keeps the local base origin in <c>Silent</c>. One of the two fields is
    /// always 0, so the <c>|</c> picks the other, also if the entry was silent already.
    /// </summary>
    public CopiedTable Silenced() => this with { Here = 0, Silent = Here | Silent };
}
