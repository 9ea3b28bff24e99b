using System.Text.Json.Serialization;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Records that a table's initial copy from a site is complete. It becomes invalid when either side starts a new
/// sharing of the table, that is, unshares it and shares it again.
/// <para>
/// Example: site A shares <c>orders</c> under the base origin A1, and B under B1. Once A has copied the table from B,
/// its row for B has an entry with <c>LocalBase</c> A1 and <c>RemoteBase</c> B1.
/// </para>
/// </summary>
/// <param name="Table">Its name.</param>
/// <param name="LocalBase">
/// The id (base origin) of its sharing in this cluster; 0 if the table is no longer followed.
/// </param>
/// <param name="RemoteBase">The id of its sharing at the other site.</param>
/// <param name="SilencedBase">
/// Normally 0. If the other site stops advertising the table, it has either left the table, or this site was removed
/// from it. Until a page shows which, the id moves from <c>LocalBase</c> to this field. That stops the link from
/// following the table, and still tells which local sharing the open question is about. The same holds while the two
/// definitions don't fit.
/// </param>
internal sealed record CopiedTable(
    string Table,
    [property: JsonPropertyName("here")] ulong LocalBase,
    [property: JsonPropertyName("there")] ulong RemoteBase,
    [property: JsonPropertyName("silent"), JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        ulong SilencedBase = 0
)
{
    /// <summary>The same entry for a table whose changes the link no longer applies.</summary>
    public CopiedTable Unfollowed() => this with { LocalBase = 0 };

    /// <summary>
    /// Like <see cref="Unfollowed"/>, but it keeps the local base origin in <c>SilencedBase</c>. One of the two fields
    /// is always 0, so the <c>|</c> picks the other, also if the entry was silent already.
    /// </summary>
    public CopiedTable Silenced() => this with { LocalBase = 0, SilencedBase = LocalBase | SilencedBase };
}
