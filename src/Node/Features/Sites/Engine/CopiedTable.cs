using System.Text.Json.Serialization;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Records that this site has completed its initial copy of a table from another site. From then on the table is
/// followed: the link to that site applies its changes. The entry is part of that site's <see cref="SiteRow"/>.
/// <para>
/// Each time a site starts to share a table, it draws a new id for that sharing, called its base. The entry has the
/// bases at both sites. So it no longer matches once either site has unshared the table and shared it again.
/// </para>
/// <para>
/// Example: site A shares <c>orders</c> under the base A1, and B under B1. Once A has copied the table from B, its row
/// for B has an entry with <c>LocalBase</c> A1 and <c>RemoteBase</c> B1.
/// </para>
/// </summary>
/// <param name="LocalBase">
/// The base of its sharing at this site; 0 if the table is no longer followed.
/// </param>
/// <param name="RemoteBase">The base of its sharing at the other site.</param>
/// <param name="SilencedBase">
/// Normally 0. While the table's replication is on hold (silenced), this keeps the former value of <c>LocalBase</c>.
/// That happens if the two definitions don't fit, or if the other site has stopped listing the table without showing
/// why. <see cref="Departures"/> later uses the value to check that the local table is still the same.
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

    /// <summary>Like <see cref="Unfollowed"/>, but it moves the local base to <c>SilencedBase</c>.</summary>
    public CopiedTable Silenced()
    {
        // At least one of the two is 0. So this is LocalBase, or SilencedBase if the entry was silenced already.
        var localBase = LocalBase | SilencedBase;
        return this with { LocalBase = 0, SilencedBase = localBase };
    }
}
