using System.Buffers;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>
/// Guards the endpoints that take their settings from the URL and the headers, and read no body. A client may put a
/// setting into the body by mistake, as in <c>PUT /v1/locks/a</c> with <c>{"ttl":"60s"}</c>. The lock would silently
/// get the default TTL, so <see cref="Route"/> has such a request rejected before its handler runs. Any other body
/// passes, because some programs always send one.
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
    /// <returns>The error; null if the body names no setting.</returns>
    public static async ValueTask<Problem?> CheckAsync(Call call, Route route, RouteVerb verb)
    {
        var (problem, body) = await RequestBody.ReadAsync(call, MaxLength);
        if (problem is not null)
        {
            // A long or compressed body is not taken for a list of settings, so it passes.
            return problem.Code is ProblemCode.TooLarge or ProblemCode.UnsupportedMediaType ? null : problem;
        }

        var members = MembersOf(TextFile.Utf8(body.ToArray()).ToArray());
        call.Request.BodyReader.AdvanceTo(body.Start, body.End);
        if (members.Length == 0)
        {
            return null;
        }

        // A setting in the body is harmless if the same value is in effect anyway: from the URL, or as a stored
        // setting, such as the TTL of the lease that is being renewed.
        var settings = SettingsOf(route, verb).Select(SettingOf).ToHashSet();
        _ = QueryParameters.Read(call.Target.Query, out var query);
        var inEffect = query.Remaining().Concat(verb.StoredSettings?.Invoke(call) ?? []).Select(MeaningOf).ToHashSet();
        var ignored = Array.Find(
            members,
            member => settings.Contains(SettingOf(member.Name)) && !inEffect.Contains(MeaningOf(member))
        );
        if (ignored.Name is not { } name)
        {
            return null;
        }

        var advice = ParametersOf(verb).FirstOrDefault(known => SettingOf(known) == SettingOf(name)) is { } parameter
            ? $"give it in the URL, as ?{parameter}=…"
            : "it has no such setting";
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

    /// <summary>A setting and its value, in one form for all spellings, such as 60s and 1m.</summary>
    private static (string Setting, string Value) MeaningOf((string Name, string Value) member) =>
        (SettingOf(member.Name), Duration.TryParse(member.Value, out var time) ? Duration.Format(time) : member.Value);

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

    /// <summary>The members of a JSON object or of a form that have a value.</summary>
    private static (string Name, string Value)[] MembersOf(byte[] body)
    {
        if (StrictJson.Check(body) is not null)
        {
            _ = QueryParameters.Read(Encoding.UTF8.GetString(body), out var form);
            return Array.FindAll(form.Remaining(), static pair => pair.Value.Length > 0);
        }

        using var json = JsonDocument.Parse(body, StrictJson.Options);
        return json.RootElement.ValueKind != JsonValueKind.Object
            ? []
            :
            [
                .. json
                    .RootElement.EnumerateObject()
                    .Where(static member => member.Value.ValueKind != JsonValueKind.Null)
                    .Select(static member => (member.Name, TextOf(member.Value))),
            ];
    }

    private static string TextOf(JsonElement value) =>
        value.ValueKind == JsonValueKind.String ? value.GetString()! : value.GetRawText();
}
