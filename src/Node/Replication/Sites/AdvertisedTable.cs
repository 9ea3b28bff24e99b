using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>A shared table, as a site advertises it in each page.</summary>
/// <param name="Definition">Its stored definition.</param>
/// <param name="Revision">The revision of that definition.</param>
/// <param name="CopiedRequesterBase">
/// The base origin of the requesting site's sharing of the table, once the responding site has copied it; otherwise 0.
/// So in a page from site B to A, it says which sharing of A the link at B is following.
/// </param>
internal sealed record AdvertisedTable(
    string Name,
    string Definition,
    long Revision,
    [property: JsonPropertyName("follows")] ulong CopiedRequesterBase
)
{
    private static readonly ConditionalWeakTable<TableDefinition, string> _texts = [];

    /// <summary>The text of its <see cref="TableLineage"/>; null when it has none.</summary>
    public string? Lineage { get; init; }

    /// <summary>
    /// Returns a definition in the form that is sent to other sites, without <c>IsHeld</c>, which only says that this
    /// site must catch up before it writes the rows whose home it is. Only the site that changes columns needs
    /// <c>ChangedDefaults</c>, and older ones would reject it. Every page needs all definitions, so texts are cached.
    /// </summary>
    public static string TextOf(TableDefinition definition) =>
        _texts.GetValue(
            definition,
            static source =>
                Encoding.UTF8.GetString(
                    DefinitionWriter.Stored(
                        source with
                        {
                            Sharing = source.Sharing with { IsHeld = false },
                            ChangedDefaults = [],
                        }
                    )
                )
        );
}
