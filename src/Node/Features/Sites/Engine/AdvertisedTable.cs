using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// One entry in the list of shared tables that a site includes in each page (response) to another site that pulls its
/// changes. From it, the requesting site creates the table, or updates its own definition.
/// </summary>
/// <param name="Definition">The result of <see cref="TextOf"/>.</param>
/// <param name="Revision">The revision at which the sending site stored that definition.</param>
/// <param name="CopiedRequesterBase">
/// Tells the requesting site whether replication of this table in the opposite direction has started. Each time a site
/// starts to share a table, it draws an id for that, called the base. If A requests a page from B, this is the base of
/// the table at A that B has copied; 0 while B has no complete copy.
/// </param>
internal sealed record AdvertisedTable(
    string Name,
    string Definition,
    long Revision,
    [property: JsonPropertyName("follows")] ulong CopiedRequesterBase
)
{
    private static readonly ConditionalWeakTable<TableDefinition, string> _texts = [];
    private static readonly ConditionalWeakTable<TableDefinition, string> _formerTexts = [];

    /// <summary>The text of its <see cref="TableLineage"/>; null when it has none.</summary>
    public string? Lineage { get; init; }

    /// <summary>The text of its <see cref="DefinitionChanges"/>; null for none.</summary>
    public string? Changes { get; init; }

    /// <summary>The result of <see cref="FormerTextOf"/>.</summary>
    public string? Former { get; init; }

    /// <summary>
    /// Returns the dropped or omitted columns as JSON; null for none. The rows that another site copies may still have
    /// their values. <c>NullsUpTo</c> is left out, because it is a revision of this site.
    /// </summary>
    public static string? FormerTextOf(TableDefinition definition) =>
        definition.FormerColumns.IsEmpty
            ? null
            : _formerTexts.GetValue(
                definition,
                static source =>
                    Encoding.UTF8.GetString(
                        JsonText.Write(json =>
                        {
                            json.WriteStartObject();
                            DefinitionWriter.Write(
                                json,
                                source.FormerColumns.Select(static one => one with { NullsUpTo = null })
                            );
                            json.WriteEndObject();
                        })
                    )
            );

    /// <summary>
    /// Returns a definition as the text that is sent to other sites. One change lists all definitions again, so
    /// texts are cached. <see cref="Changes"/> and <see cref="Former"/> are sent beside it.
    /// The other fields that are cleared here are each site's own state.
    /// </summary>
    public static string TextOf(TableDefinition definition) =>
        _texts.GetValue(
            definition,
            static source =>
                Encoding.UTF8.GetString(
                    DefinitionWriter.Stored(
                        source with
                        {
                            Sharing = source.Sharing with { IsHeld = false, OwnChange = null, Changes = null },
                            ChangedDefaults = [],
                            FormerColumns = [],
                            IsEnsured = false,
                        }
                    )
                )
        );
}
