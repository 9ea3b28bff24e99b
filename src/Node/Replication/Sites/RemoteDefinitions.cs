using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Parses and validates the table definitions that another site advertises. Every page lists all of them, so each
/// result is cached until its text changes.
/// </summary>
internal sealed class RemoteDefinitions
{
    private readonly Dictionary<string, (string Text, TableDefinition Definition)> _cache = new(StringComparer.Ordinal);

    /// <summary>How many tables have a cached definition.</summary>
    public int CachedCount => _cache.Count;

    /// <summary>Discards the cached definitions.</summary>
    public void ClearCache() => _cache.Clear();

    /// <summary>Returns a table's definition: the same instance as before while its text is unchanged.</summary>
    /// <exception cref="LinkException">It is invalid, or needs a later release.</exception>
    public TableDefinition Parse(AdvertisedTable advertised, string localSite, string remoteSite)
    {
        if (_cache.TryGetValue(advertised.Name, out var cached) && cached.Text == advertised.Definition)
        {
            return cached.Definition;
        }

        var text = Encoding.UTF8.GetBytes(advertised.Definition);
        var definition = StoredDefinition.Read(text);
        // If writing it back gives another text, it has members that this version ignored.
        if (!DefinitionWriter.Stored(definition).AsSpan().SequenceEqual(text))
        {
            throw new LinkException(
                LinkReason.Version,
                $"its definition of {advertised.Name} has parts that this version does not know: upgrade this site"
            );
        }

        if (Validate(advertised.Name, definition, localSite, remoteSite) is { } error)
        {
            throw new LinkException(
                LinkReason.Definition,
                $"its table {advertised.Name} can't be made here: {error.Path} {error.Detail}"
            );
        }

        _cache[advertised.Name] = (advertised.Definition, definition);
        return definition;
    }

    /// <summary>Validates a definition as if a client had sent it, and checks that it names both sites.</summary>
    private static ValidationError? Validate(
        string table,
        TableDefinition definition,
        string localSite,
        string remoteSite
    )
    {
        // A home may still name a site that has left, which a client's definition must not. So for this check only, all
        // homes are assigned to the other site.
        var withValidHomes = definition with
        {
            Homes = [.. definition.Homes.Select(home => home with { Site = remoteSite })],
        };
        using var json = JsonDocument.Parse(DefinitionWriter.ForSites(withValidHomes));
        if (DefinitionReader.Read(table, json.RootElement, out _) is { } error)
        {
            return error;
        }

        var namesBothSites = definition.Sites.Contains(localSite) && definition.Sites.Contains(remoteSite);
        return namesBothSites ? null : new ValidationError("sites", "does not name both sites");
    }
}
