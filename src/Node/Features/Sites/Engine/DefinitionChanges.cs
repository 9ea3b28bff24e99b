using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The changes that sites have made to a shared table's columns, quotas and sites. Each setting is a multi-value
/// register: it keeps the values that no later change has replaced. So <see cref="With"/> is commutative, associative
/// and idempotent, and sites that have received the same changes have the same definition.
/// <c>DefinitionChanges.Settings.cs</c> translates between settings and definitions.
/// </summary>
/// <remarks>
/// Example: A sets <c>maxRows</c> to 10, with the version vector {A: 1}, and B to 20, with {B: 1}. The union has both
/// values, and the table gets the wider one. If A then sets 5, its vector {A: 2, B: 1} replaces both.
/// </remarks>
internal sealed partial class DefinitionChanges
{
    private readonly ILookup<string, Change> _changes;

    /// <summary>Keeps the changes that no other one replaces, in an order that is the same at every site.</summary>
    private DefinitionChanges(IEnumerable<Change> changes)
    {
        var all = changes.Distinct().ToLookup(static change => change.Setting, StringComparer.Ordinal);
        _changes = all.SelectMany(static rivals => rivals.Where(one => !rivals.Any(other => other.Replaces(one))))
            .OrderBy(static change => change.Setting, StringComparer.Ordinal)
            .ThenBy(static change => change.Value, StringComparer.Ordinal)
            .ThenBy(static change => change.Seen.ToString(), StringComparer.Ordinal)
            .ToLookup(static change => change.Setting, StringComparer.Ordinal);
    }

    private IEnumerable<Change> All => _changes.SelectMany(static rivals => rivals);

    /// <summary>The changes that are stored with a definition.</summary>
    public static DefinitionChanges Of(TableDefinition table) => Parse(table.Sharing.Changes);

    /// <param name="text">The result of <see cref="ToText"/>, perhaps from another site.</param>
    /// <exception cref="FormatException">It is malformed.</exception>
    public static DefinitionChanges Parse(string? text)
    {
        try
        {
            using var json = JsonDocument.Parse(text ?? "[]");
            var changes = new DefinitionChanges(json.RootElement.EnumerateArray().Select(Read));
            return changes.All.All(IsValid) ? changes : throw new FormatException("a definition's change is invalid");
        }
        catch (Exception fault) when (fault is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new FormatException("the changes of a definition are malformed", fault);
        }
    }

    /// <summary>The union with the changes that another site has.</summary>
    public DefinitionChanges With(DefinitionChanges other) => new(All.Concat(other.All));

    /// <summary>Whether another site's changes, as text, lack one that a definition has.</summary>
    public static bool AreMissing(TableDefinition table, string? others) =>
        table.Sharing.Changes != others && Of(table).With(Parse(others)).ToText() != others;

    /// <summary>The JSON that is stored and sent; null without changes. Equal changes give equal texts.</summary>
    public string? ToText() =>
        _changes.Count == 0
            ? null
            : Encoding.UTF8.GetString(
                JsonText.Write(json =>
                {
                    json.WriteStartArray();
                    foreach (var change in All)
                    {
                        Write(json, change);
                    }

                    json.WriteEndArray();
                })
            );

    /// <summary>Gives settings new values, which replace all that they have here.</summary>
    /// <param name="author">This site's id. A restore changes it, so that no vector claims a lost change.</param>
    private DefinitionChanges Set(IEnumerable<(string Setting, string Value)> values, ulong author) =>
        new(
            All.Concat(
                from value in values
                let seen = _changes[value.Setting]
                    .Aggregate(VersionVector.Empty, static (all, one) => all.With(one.Seen))
                let number = seen.Origins.FirstOrDefault(one => one.Origin == author).Number + 1
                select new Change(value.Setting, value.Value, seen.With(VersionVector.Of([(author, number)])))
            )
        );

    private List<string> ValuesOf(string setting) => [.. _changes[setting].Select(static change => change.Value)];

    private static Change Read(JsonElement change)
    {
        var seen = VersionVector.Empty;
        foreach (var site in change.GetProperty("seen").EnumerateObject())
        {
            seen = (SiteIds.Read(site.Name), site.Value.GetInt32()) is ({ } id, > 0 and < int.MaxValue and var number)
                ? seen.With(VersionVector.Of([(id, number)]))
                : throw new FormatException("a definition's change has an invalid version");
        }

        return new Change(
            change.GetProperty("setting").GetString() ?? "",
            change.GetProperty("value").GetString() ?? "",
            seen
        );
    }

    private static void Write(Utf8JsonWriter json, Change change)
    {
        json.WriteStartObject();
        json.WriteString("setting", change.Setting);
        json.WriteString("value", change.Value);
        json.WriteStartObject("seen");
        foreach (var (site, number) in change.Seen.Origins)
        {
            json.WriteNumber(SiteIds.Text(site), number);
        }

        json.WriteEndObject();
        json.WriteEndObject();
    }

    /// <param name="Seen">This change of the setting, and those that its site had.</param>
    private sealed record Change(string Setting, string Value, VersionVector Seen)
    {
        public bool Replaces(Change other) => Seen.Covers(other.Seen) && !other.Seen.Covers(Seen);
    }
}
