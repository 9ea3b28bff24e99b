using System.Buffers;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary>
/// Guards the endpoints that take their settings from the URL and the headers, and read no body. A client may put a
/// setting into the body by mistake, as in <c>PUT /v1/locks/a</c> with <c>{"ttl":"60s"}</c>. The lock would silently
/// get the default TTL, so <see cref="Route"/> has such a request rejected before its handler runs. A body that asks
/// for nothing new passes, because some programs always send one. A renewal always passes, with a warning if need be.
/// </summary>
internal static class UnreadBody
{
    /// <summary>A longer body is no list of settings.</summary>
    private const int MaxLength = 64 << 10;

    /// <summary>
    /// Whether the request has a body that its handler would not read, and that may be short enough to check.
    /// </summary>
    public static bool IsIn(Call call, RouteVerb verb)
    {
        var hasBody = call.Request.ContentLength is { } length
            ? length is > 0 and <= MaxLength
            : call.Http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody == true;
        return hasBody && !call.IsSocket && !verb.TakesBody;
    }

    /// <summary>Reads the body, as JSON or as a form, and looks for a setting that would be ignored.</summary>
    /// <returns>The error; null if the request may run.</returns>
    public static async ValueTask<Problem?> CheckAsync(Call call, Route route, RouteVerb verb)
    {
        var (problem, body) = await RequestBody.ReadAsync(call, MaxLength);
        if (problem is not null)
        {
            // A long or compressed body is not taken for a list of settings, so it passes.
            return problem.Code is ProblemCode.TooLarge or ProblemCode.UnsupportedMediaType ? null : problem;
        }

        var members = MembersOf(JsonRequest.Utf8Of(call.Request, body.ToArray()));
        call.Request.BodyReader.AdvanceTo(body.Start, body.End);
        if (members.Length == 0)
        {
            return null;
        }

        var settings = SettingsOf(route, verb).Select(SettingOf).ToHashSet();
        var inEffect = InEffect(call, route, verb);
        var ignored = Array.Find(
            members,
            member =>
                settings.Contains(SettingOf(member.Name))
                && !inEffect.Contains(MeaningOf((member.Name, member.Text)))
                && !member
                    .Items.Select(item => (member.Name, item))
                    .All(item => inEffect.Contains(MeaningOf(item)) || AsksForNothing(call, verb, item))
        );
        if (ignored.Name is not { } name)
        {
            return null;
        }

        if (verb.IsRenewal?.Invoke(call) == false)
        {
            // This node may not have applied the grant yet.
            using var deadline = call.StartDeadline();
            if (await ReadAdmission.CatchUpAsync(call, deadline) is { } behind)
            {
                return behind;
            }
        }

        if (verb.IsRenewal?.Invoke(call) == true)
        {
            var setting = SettingsOf(route, verb).First(known => SettingOf(known) == SettingOf(name));
            call.Response.Headers.Warning = $"299 - \"a renewal ignores {setting} in its body\"";
            return null;
        }

        var advice = ParametersOf(verb).FirstOrDefault(known => SettingOf(known) == SettingOf(name)) is { } parameter
            ? $"give it in the URL, as ?{parameter}=…"
            : "the request has no such parameter either";
        return Problem.Malformed(name, $"{name} is in the body, which this request does not read: {advice}");
    }

    /// <summary>The names that count as settings in a request's body.</summary>
    private static IEnumerable<string> SettingsOf(Route route, RouteVerb verb)
    {
        // Some programs send the item itself as the body of its delete. Its members are no settings, even if one is
        // named ttl or owner. So only a precondition counts here.
        if (verb.Verb == "DELETE" && route.NamesOneItem)
        {
            return ["if-match", "if-none-match"];
        }

        // The parameters of all the route's methods count. For example, "where" filters a GET of rows, and a DELETE
        // that ignored it would remove too many. "ttl" always counts, because clients expect it wherever something may
        // expire.
        return route.Verbs.SelectMany(ParametersOf).Append("ttl");
    }

    /// <summary>The values that apply whatever the body says: from the URL, a header, or else by default.</summary>
    private static HashSet<(string Setting, string Value)> InEffect(Call call, Route route, RouteVerb verb)
    {
        _ = QueryParameters.Read(call.Target.Query, out var query);
        List<(string Name, string Value)> values = [.. query.Remaining()];
        if (verb.StaysOpen && call.IsWrite)
        {
            // A request for a lock or for events waits only if its URL says so.
            AddIfUnset("wait", "0s");
        }

        foreach (var (name, (_, header)) in RequestOptionNames.Parameters)
        {
            AddIfUnset(name, call.Request.Headers[header].FirstOrDefault());
        }

        AddIfUnset("wait", Duration.Format(call.Api.Options.Wait));
        if (RequestRouter.Leaderless(call.Api, call.TableText)?.Definition.Leaderless is { } table)
        {
            AddIfUnset("r", QuorumText(table.R));
            AddIfUnset("w", QuorumText(table.W));
            AddIfUnset("sloppy", table.Sloppy);
            // Such a table's reads are linearizable by default only with the default quorum.
            AddIfUnset("consistency", table is { R: null, Sloppy: false } ? null : "local");
        }

        foreach (var parameter in route.Verbs.Prepend(verb).SelectMany(static one => one.Describe().Parameters))
        {
            AddIfUnset(RequestOptionNames.ParameterOf(parameter.Name), DefaultOf(parameter.Schema));
        }

        return [.. values.Select(MeaningOf)];

        void AddIfUnset(string name, object? value)
        {
            if (value is not null && !values.Exists(known => known.Name == name))
            {
                values.Add((name, $"{value}"));
            }
        }
    }

    private static string QuorumText(int? quorum) =>
        quorum switch
        {
            null => "majority",
            LeaderlessSettings.All => "all",
            _ => $"{quorum}",
        };

    private static object? DefaultOf(Schema schema) =>
        schema.Keywords.GetValueOrDefault("default")
        ?? (schema.Keywords.GetValueOrDefault("type") is "boolean" ? false : null);

    /// <summary>Whether a member has the name of a setting, but no effect, such as the fence of an old grant.</summary>
    private static bool AsksForNothing(Call call, RouteVerb verb, (string Name, string Value) member) =>
        SettingOf(member.Name) switch
        {
            "WORKER" => true,
            "PREFIX" or "START" or "END" or "AFTER" => member.Value.Length == 0,
            "SESSION" => call.Api.Sessions.Read(member.Name, member.Value, out _, out _) is not null,
            // The setting has a lock's name before the number.
            "FENCE" => verb.IsRenewal is not null && member.Value.All(char.IsAsciiDigit),
            _ => false,
        };

    /// <summary>A setting and its value, in one form for all spellings, such as 60, 60s and 1m.</summary>
    private static (string Setting, string Value) MeaningOf((string Name, string Value) member)
    {
        var (setting, text) = (SettingOf(member.Name), member.Value);
        var value = setting switch
        {
            "IFMATCH" or "IFNONEMATCH" => text.Trim('"'),
            "TTL" or "WAIT" when Duration.TryParse($"{text}s", out var seconds) && !Duration.TryParse(text, out _) =>
                Duration.Format(seconds),
            _ when Duration.TryParse(text, out var time) => Duration.Format(time),
            // A flag in a URL needs no value.
            _ when text is "" or "True" => "true",
            _ when text is "False" => "false",
            _ => text,
        };
        return (setting, value);
    }

    /// <summary>One word for all spellings of a setting, and for the names that clients have for it.</summary>
    private static string SettingOf(string name) =>
        string.Concat(name.Where(static letter => letter is not ('-' or '_'))).ToUpperInvariant() switch
        {
            "IFREVISION" or "IFVERSION" or "IFEXISTS" => "IFMATCH",
            "IFABSENT" or "IFNOTEXISTS" => "IFNONEMATCH",
            "FILTER" or "FILTERS" => "WHERE",
            var word => word,
        };

    private static IEnumerable<string> ParametersOf(RouteVerb verb) =>
        verb.Describe()
            .Parameters.Where(static parameter => !parameter.IsInPath)
            .Select(static parameter => RequestOptionNames.ParameterOf(parameter.Name));

    /// <summary>The members of a JSON object or of a form that have a value. Only a list has several items.</summary>
    private static (string Name, string Text, string[] Items)[] MembersOf(byte[] body)
    {
        if (StrictJson.Check(body) is not null)
        {
            _ = QueryParameters.Read(Encoding.UTF8.GetString(body), out var form);
            return
            [
                .. form.Remaining()
                    .Where(static pair => pair.Value.Length > 0)
                    .Select(static pair => (pair.Name, pair.Value, new[] { pair.Value })),
            ];
        }

        using var json = JsonDocument.Parse(body, StrictJson.Options);
        return json.RootElement.ValueKind != JsonValueKind.Object
            ? []
            :
            [
                .. json
                    .RootElement.EnumerateObject()
                    .Where(static member => member.Value.ValueKind != JsonValueKind.Null)
                    .Select(static member => (member.Name, TextOf(member.Value), ItemsOf(member.Value))),
            ];
    }

    private static string[] ItemsOf(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array ? [.. value.EnumerateArray().Select(TextOf)] : [TextOf(value)];

    private static string TextOf(JsonElement value) =>
        value.ValueKind == JsonValueKind.String ? value.GetString()! : value.GetRawText();
}
