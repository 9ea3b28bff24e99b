using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The first check of <see cref="DefinitionSync"/>: parses and validates the table definitions that another site
/// advertises, so that this site stores none that is invalid or that it only partly understands. Every replication
/// response (page) from that site lists all of them, so each result is cached until its text changes.
/// </summary>
internal sealed class RemoteDefinitions
{
    private readonly Dictionary<string, ((string, string?) Texts, TableDefinition Definition)> _cache = new(
        StringComparer.Ordinal
    );

    /// <summary>
    /// How many tables have a cached definition. The caller clears the cache when that is more than a page advertises,
    /// so that the definitions of dropped tables don't accumulate.
    /// </summary>
    public int CachedCount => _cache.Count;

    public void ClearCache() => _cache.Clear();

    /// <summary>Returns a table's definition: the same instance as before while its text is unchanged.</summary>
    /// <exception cref="LinkException">It is invalid, or needs a later release.</exception>
    public TableDefinition Parse(AdvertisedTable advertised, string localSite, string remoteSite)
    {
        var texts = (advertised.Definition, advertised.Former);
        if (_cache.TryGetValue(advertised.Name, out var cached) && cached.Texts == texts)
        {
            return cached.Definition;
        }

        var text = Encoding.UTF8.GetBytes(advertised.Definition);
        var definition = StoredDefinition.Read(text);

        // Reading ignores unknown JSON members, and writing always gives the same text for one definition. So if the
        // text differs after writing it back, it is from a later release, whose settings this one would not apply.
        if (!DefinitionWriter.Stored(definition).AsSpan().SequenceEqual(text))
        {
            throw new LinkException(
                LinkReason.Version,
                $"the remote site's definition of {advertised.Name} has parts that this version does not know: "
                    + "upgrade this site"
            );
        }

        if (Validate(advertised.Name, definition, localSite, remoteSite) is { } error)
        {
            throw new LinkException(
                LinkReason.Definition,
                $"the remote site's table {advertised.Name} can't be created here: {error.Path} {error.Detail}"
            );
        }

        definition = definition with { FormerColumns = ReadFormer(advertised.Former) };
        _cache[advertised.Name] = (texts, definition);
        return definition;
    }

    /// <summary>Validates a definition as if a client had sent it, and checks that it names both sites.</summary>
    public static ValidationError? Validate(
        string table,
        TableDefinition definition,
        string localSite,
        string remoteSite
    )
    {
        // Homes name the one site that may write certain rows. That may be a site which has since left the table. A
        // client could not define it so, and the validation would fail. So here the other site gets all homes.
        var withValidHomes = definition with
        {
            Homes = [.. definition.Homes.Select(home => home with { Site = remoteSite })],
        };

        // The validation is part of parsing a client's JSON, so write the definition as JSON and parse it again.
        using var json = JsonDocument.Parse(DefinitionWriter.ForSites(withValidHomes));
        if (DefinitionReader.Read(table, json.RootElement, out _) is { } error)
        {
            return error;
        }

        var namesBothSites = definition.Sites.Contains(localSite) && definition.Sites.Contains(remoteSite);
        return namesBothSites ? null : new ValidationError("sites", "does not name both sites");
    }

    private static ImmutableArray<FormerColumn> ReadFormer(string? text)
    {
        try
        {
            var columns = StoredDefinition.ReadFormerColumns(JsonElement.Parse(text ?? "{}"));
            return columns.Any(static column => string.IsNullOrEmpty(column.Name))
                ? throw new FormatException("a former column has no name")
                : columns;
        }
        catch (Exception fault) when (fault is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new FormatException("the former columns of a definition are malformed", fault);
        }
    }
}
