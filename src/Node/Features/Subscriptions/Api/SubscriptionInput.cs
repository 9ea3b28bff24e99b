using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>A subscription as a request specifies it, and the code that parses and validates it.</summary>
/// <param name="Definition">What is stored in its row.</param>
/// <param name="From">The first revision; 0 for all rows first; null for the next change.</param>
/// <param name="Push">The webhook with its secrets; null if workers fetch the events.</param>
internal sealed record SubscriptionInput(SubscriptionDefinition Definition, long? From, PushInput? Push)
{
    public const int MaxListItems = 64;

    public const int MaxRetries = 100;

    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);

    /// <summary>The token that will own it; null for its creator, or to keep the current owner.</summary>
    public string? Owner { get; init; }

    /// <summary>Reads a definition.</summary>
    /// <returns>The error; null if the definition is valid.</returns>
    public static ValidationError? Read(JsonElement json, out SubscriptionInput input)
    {
        // The reader records the first error as its Fault, so the members are read without a check after each.
        var reader = new ObjectReader(json);
        var defaults = new SubscriptionDefinition();
        var words = SubscriptionDefinition.Operations.Select(SubscriptionDefinition.NameOf).ToArray();
        var on = ReadStrings(reader, "on", MaxListItems, word => words.Contains(word) ? null : NoneOf(word, words));
        var retries = ReadStrings(
            reader,
            "retries",
            MaxRetries,
            text => CheckTime(text, min: TimeSpan.Zero, Ledger.MaxPause, out _)
        );
        var push = reader.Optional("push") is { } target ? PushInput.Read(reader, target) : null;
        var definition = new SubscriptionDefinition
        {
            Table = reader.Text("table"),
            Prefix = reader.Text("prefix") ?? "",
            On = on is { } names ? SubscriptionDefinition.OperationsOf(names) : defaults.On,
            Where =
                ReadStrings(
                    reader,
                    "where",
                    MaxListItems,
                    text => Where.Parse(text) is null ? $"is not {Where.Form}" : null
                ) ?? [],
            Changed =
                ReadStrings(reader, "changed", MaxListItems, static name => name.Length == 0 ? "is empty" : null) ?? [],
            HasTotalOrder = IsSecondChoice(reader, "order", "key", "total"),
            By = reader.Text("by"),
            IncludesOtherSites = IsSecondChoice(reader, "origin", "own", "any"),
            Hold = Time(reader, "hold", _second, TimeSpan.FromDays(90)) ?? defaults.Hold,
            ClaimFor = Time(reader, "claimFor", _second, TimeSpan.FromHours(12)) ?? defaults.ClaimFor,
            Retries = retries is { } pauses ? [.. pauses.Select(TimeOf)] : defaults.Retries,
            StopsOnFailure = IsSecondChoice(reader, "onFailure", "dead", "stop"),
            Format = (EventFormat)ReadChoiceIndex(reader, "format", SubscriptionDefinition.Formats),
            KeyColumn = reader.Has("keyColumn") ? reader.Flag("keyColumn") : null,
            Push = push?.Target,
        };

        // HighestRaise is the highest revision that a cluster can be raised to.
        var from = reader.Integer("from", min: 0, max: Operation.Compact.HighestRaise);
        input = new SubscriptionInput(definition, from, push) { Owner = reader.Text("owner") };
        if (input.Owner is { } owner && !TokenName.IsValid(owner))
        {
            reader.Fail("owner", $"is not a valid token name: {TokenName.Form}");
        }

        // This records an error for any member that was not read above.
        reader.End();
        return reader.Fault ?? Check(definition);
    }

    /// <summary>Reads a duration within bounds; null when the member is missing.</summary>
    public static TimeSpan? Time(ObjectReader reader, string name, TimeSpan min, TimeSpan max)
    {
        if (reader.Text(name) is not { } text)
        {
            return null;
        }

        if (CheckTime(text, min, max, out var time) is { } error)
        {
            reader.Fail(name, error);
        }

        return time;
    }

    /// <summary>Reads a list of strings; null when the member is missing or invalid.</summary>
    /// <param name="check">Returns an error message for an item, or null if it is valid.</param>
    public static ImmutableArray<string>? ReadStrings(
        ObjectReader reader,
        string name,
        int max,
        Func<string, string?> check
    )
    {
        var texts = ImmutableArray.CreateBuilder<string>();
        var isPresent = reader.Has(name);
        foreach (var item in ReadItems(reader, name, max))
        {
            var error =
                item.ValueKind == JsonValueKind.String
                    ? check(item.GetString()!)
                    : $"is {ColumnTypes.Describe(item)}: a string is expected";
            if (error is not null)
            {
                reader.Fail(JsonPaths.Item(name, texts.Count), error);
                return null;
            }

            texts.Add(item.GetString()!);
        }

        return isPresent ? texts.ToImmutable() : null;
    }

    /// <summary>Reads the items of a list; empty when the member is missing.</summary>
    public static JsonElement[] ReadItems(ObjectReader reader, string name, int max)
    {
        switch (reader.Optional(name))
        {
            case { ValueKind: JsonValueKind.Array } list when list.GetArrayLength() <= max:
                return [.. list.EnumerateArray()];
            case { ValueKind: JsonValueKind.Array }:
                reader.Fail(name, $"has more than {max} items");
                break;
            case { } other:
                reader.Fail(name, $"is {ColumnTypes.Describe(other)}: a list is expected");
                break;
        }

        return [];
    }

    /// <summary>Checks the rules that concern several members, and the names; null if all hold.</summary>
    private static ValidationError? Check(SubscriptionDefinition definition)
    {
        // The first specified member that refers to columns, which only a table other than kv has.
        var columnMember = definition switch
        {
            { Where.IsEmpty: false } => "where",
            { Changed.IsEmpty: false } => "changed",
            { By: not null } => "by",
            _ => null,
        };
        return definition switch
        {
            { Table: { } table } when SystemTables.IsSystem(table) => new(
                "table",
                "is a system table, which can't be subscribed to: follow /v1/changes instead"
            ),
            { Table: { } table } when !TableNames.IsValid(table) => new(
                "table",
                $"is not a valid table name: {TableNames.Form}"
            ),
            { Table: null or TableNames.KeyValue } when columnMember is not null => new(
                columnMember,
                "refers to columns, so table must be set to a table other than kv"
            ),
            _ when Encoding.UTF8.GetByteCount(definition.Prefix) > FieldLimits.MaximumKeyLength => new(
                "prefix",
                $"has more than {FieldLimits.MaximumKeyLength} bytes"
            ),
            { On.IsEmpty: true } => new("on", "is empty: leave it out for all changes"),
            { By: "" } => new("by", "is empty: leave it out to keep the order of each row"),
            { By: not null, HasTotalOrder: true } => new("by", "can't be combined with the order total"),
            { Push: null, Format: not EventFormat.Json } => new(
                "format",
                "applies only to webhooks (push): workers receive plain JSON"
            ),
            { KeyColumn: true, Format: not EventFormat.Debezium } => new("keyColumn", "needs the format debezium"),
            _ => null,
        };
    }

    // Reads a member that must be one of two words, and returns whether it is the second.
    private static bool IsSecondChoice(ObjectReader reader, string name, string byDefault, string second) =>
        ReadChoiceIndex(reader, name, byDefault, second) == 1;

    // Reads a member that must be one of the words, and returns the word's index. The first word is the default.
    private static int ReadChoiceIndex(ObjectReader reader, string name, params string[] words)
    {
        var word = reader.Text(name) ?? words[0];
        if (!words.Contains(word))
        {
            reader.Fail(name, NoneOf(word, words));
        }

        return Math.Max(0, Array.IndexOf(words, word));
    }

    private static string NoneOf(string word, string[] words) =>
        $"must be one of {string.Join(", ", words)}, not '{word}'";

    private static TimeSpan TimeOf(string text) => Duration.TryParse(text, out var time) ? time : default;

    private static string? CheckTime(string text, TimeSpan min, TimeSpan max, out TimeSpan time)
    {
        if (!Measures.TryReadTime(text, out time))
        {
            return $"is not a valid duration: {Duration.Syntax}";
        }

        return time < min || time > max ? $"must be from {Duration.Format(min)} to {Duration.Format(max)}" : null;
    }
}
