using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>
/// One run of a scenario. It tries a few variants of each step, and sends the ordinary request if none is accepted. So
/// the later steps meet whatever extreme value the nodes have stored.
/// </summary>
/// <param name="sites">Where the requests go.</param>
/// <param name="fields">Deals the fields of the schemas.</param>
/// <param name="random">The source of all choices.</param>
/// <param name="number">Makes this run's names unique.</param>
internal sealed partial class ScenarioRun(SweptSites sites, FieldDeck fields, Random random, int number)
{
    private const string IdempotencyKey = "Idempotency-Key";

    private readonly Dictionary<string, string> _names = [];
    private readonly Dictionary<string, JsonNode> _remembered = [];

    /// <summary>Each request with its response, for the report of a finding.</summary>
    public List<string> Transcript { get; } = [];

    /// <summary>The responses that show a bug.</summary>
    public List<string> Faults { get; } = [];

    /// <returns>The steps that were accepted in some form.</returns>
    public async Task<List<Step>> RunAsync(List<List<Step>> steps)
    {
        List<Step> accepted = [];
        foreach (var alternatives in steps.TakeWhile(_ => sites.AreUp))
        {
            var step = alternatives[random.Next(alternatives.Count)];
            if (await RunAsync(step))
            {
                accepted.Add(step);
            }
            else if (accepted is [])
            {
                // The first step creates what the others need.
                break;
            }
        }

        return accepted;
    }

    private async Task<bool> RunAsync(Step step)
    {
        var call = Call.Named(step.Call);
        var ordinary = Call.Parse(Placeholder().Replace(step.Fields, Fill))!.AsObject();
        call.Shape.Required.ForEach(name => ordinary[name] ??= NameOf(name));
        var isAccepted = false;
        for (var tries = random.Next(5); tries > 0 && !isAccepted; tries--)
        {
            isAccepted = await TryVariantAsync(step.Call, call, ordinary);
        }

        if (!isAccepted || step.CleansUp)
        {
            isAccepted |= (await SendAsync(step.Call, call, ordinary, isVariant: false)).IsAccepted;
        }

        return isAccepted;
    }

    /// <returns>Whether the variant was accepted, and still has the names that later steps use.</returns>
    private async Task<bool> TryVariantAsync(string name, Call call, JsonObject ordinary)
    {
        // The scenario's own values get more turns, except words and names: NameOf stretches a name in all steps.
        var stated = FieldsIn(ordinary)
            .Where(field =>
                !IsName(field.Value) && field.Path.Aggregate(call.Shape, (shape, at) => shape[at]).Words is []
            )
            .Select(field => field.Path)
            .ToList();
        var paths = Enumerable
            .Range(0, random.Next(4) == 0 ? 2 : 1)
            .Select(_ =>
                stated.Count > 0 && random.Next(3) > 0 ? stated[random.Next(stated.Count)] : fields.Deal(name, random)
            )
            .OfType<string[]>()
            .ToList();
        var seed = random.Next();
        var variant = Variant(limit: null);
        var reply = await SendAsync(name, call, variant, isVariant: true);

        // Most limits are in no schema, but the rejection names them.
        if (!reply.IsAccepted && Figure().Matches(reply.Detail) is [_, ..] figures)
        {
            var figure = figures[random.Next(figures.Count)].Value.Replace(",", "", StringComparison.Ordinal);
            var rejected = Call.JsonOf(variant);
            variant = Variant(long.Parse(figure, provider: null));
            reply = Call.JsonOf(variant) == rejected ? reply : await SendAsync(name, call, variant, isVariant: true);
        }

        var sent = Call.JsonOf(variant);
        return reply.IsAccepted
            && FieldsIn(ordinary)
                .All(field =>
                    !IsName(field.Value) || sent.Contains(Call.JsonOf(field.Value), StringComparison.Ordinal)
                );

        bool IsName(JsonNode? value) => _names.ContainsValue(Call.TextOf(value));

        JsonObject Variant(long? limit)
        {
            var extremes = new Extremes(new Random(seed), limit);
            return paths.Aggregate(ordinary, (request, path) => extremes.Change(request, call.Shape, path)!.AsObject());
        }
    }

    /// <summary>Half of the writes get an idempotency key. Some are repeated, whole or without one field.</summary>
    private async Task<Reply> SendAsync(string name, Call call, JsonObject request, bool isVariant)
    {
        request = request.DeepClone().AsObject();
        if (call.Shape.Members.ContainsKey(IdempotencyKey) && random.Next(2) == 0)
        {
            request[IdempotencyKey] ??= $"{number}-{Transcript.Count}";
        }

        var node = sites.Choose(random, mayBeRemote: isVariant && name.EndsWith("TableRow", StringComparison.Ordinal));
        var token = isVariant && random.Next(5) == 0 ? _remembered.GetValueOrDefault("token")?.ToString() : null;
        var caller = $"{node.Settings.Http.Port}{(token is null ? "" : " with the token")}";
        var reply = await OnceAsync();
        if (reply.IsAccepted && request.ContainsKey(IdempotencyKey) && random.Next(2) == 0)
        {
            string[] optional =
            [
                "",
                .. request.Select(field => field.Key).Except([IdempotencyKey, "body", .. call.Shape.Required]),
            ];
            request.Remove(optional[random.Next(optional.Length)]);
            await OnceAsync();
        }

        return reply;

        async Task<Reply> OnceAsync()
        {
            var (response, headers) = await sites.SendAsync(node, call, request, token);
            Transcript.Add($"{caller} {name} {Shorten(Call.JsonOf(request))} -> {Shorten(response.Detail)}");
            if (response.IsFault)
            {
                Faults.Add($"{name}: {Shorten(response.Detail)}");
            }

            if (response.IsAccepted)
            {
                Remember(headers);
                Remember(response.Json);
            }

            return response;
        }
    }

    private string Fill(Match placeholder) =>
        placeholder.Value[0] == '<'
            ? Call.JsonOf(NameOf(placeholder.Value[1..^1]))[1..^1]
            : Call.JsonOf(_remembered.GetValueOrDefault(placeholder.Value[2..^1]) ?? 1);

    private string NameOf(string word)
    {
        var ordinary = $"{word}{number}_";
        _names.TryAdd(word, random.Next(word == "key" ? 3 : 16) == 0 ? new Extremes(random).Name(ordinary) : ordinary);
        return _names[word];
    }

    private void Remember(JsonNode? json)
    {
        foreach (var (name, value) in (json is JsonArray items ? items.FirstOrDefault() : json) as JsonObject ?? [])
        {
            if (value is JsonValue)
            {
                _remembered[name] = value;
                _remembered.TryAdd($"^{name}", value);
            }

            Remember(value);
        }
    }

    private static IEnumerable<(string[] Path, JsonNode? Value)> FieldsIn(JsonNode? json) =>
        (
            json is JsonArray items
                ? items.Select(item => KeyValuePair.Create(Shape.Each, item))
                : json as JsonObject ?? []
        ).SelectMany(member =>
            FieldsIn(member.Value)
                .Prepend((Path: [], member.Value))
                .Select(field => ((string[])[member.Key, .. field.Path], field.Value))
        );

    private static string Shorten(string text) =>
        text.Length <= 500
            ? text
            : string.Concat($"{text[..300]}…({text.Length} in all)…{text[^150..]}".EnumerateRunes());

    [GeneratedRegex("""<\w+>|"@[\w^-]+"(?#a remembered value)""")]
    private static partial Regex Placeholder();

    [GeneratedRegex("(?<= )[0-9][0-9,]{1,17}(?![0-9])")]
    private static partial Regex Figure();
}
