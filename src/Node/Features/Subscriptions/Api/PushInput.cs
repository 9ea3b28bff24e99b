using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A subscription's webhook (<c>push</c>), as the request specifies it. Error messages never include a secret or a
/// header's value.
/// </summary>
/// <param name="Target">What is stored in the subscription's row.</param>
/// <param name="Values">The value of each header; null keeps the stored one.</param>
/// <param name="Key">The signing key that the client supplies; null to keep the stored one, or to generate one.</param>
internal sealed record PushInput(PushTarget Target, ImmutableArray<string?> Values, byte[]? Key)
{
    public const int MaxHeaders = 32;
    public const int MaxConcurrency = 256;
    public const int MaxEvents = 1000;

    private const int MaxTextLength = 8192;
    private const int DefaultConcurrency = 16;
    private const int DefaultEvents = 1;

    /// <summary>The characters that HTTP allows in a header's name, besides letters and digits.</summary>
    private const string NameSymbols = "!#$%&'*+-.^_`|~";

    private static readonly string[] _reservedHeaders =
    [
        "host",
        "connection",
        "keep-alive",
        "transfer-encoding",
        "te",
        "trailer",
        "upgrade",
        "expect",
    ];

    private static readonly string[] _reservedPrefixes = ["content-", "webhook-", "proxy-"];

    /// <summary>
    /// Parses the member <c>push</c>. If it is invalid, this reports the error to <paramref name="outer"/> and returns
    /// null.
    /// </summary>
    public static PushInput? Read(ObjectReader outer, JsonElement json)
    {
        var reader = new ObjectReader(json);
        var url = ReadUrl(reader);
        var headers = ReadHeaders(reader);
        var timeout = SubscriptionInput.Time(
            reader,
            "timeout",
            min: TimeSpan.FromMilliseconds(100),
            max: TimeSpan.FromMinutes(5)
        );
        var concurrency = (int)(reader.Integer("concurrency", 1, MaxConcurrency) ?? DefaultConcurrency);
        var max = (int)(reader.Integer("most", 1, MaxEvents) ?? DefaultEvents);
        var key = ReadKey(reader);

        // End reports any member that was not read as unknown.
        reader.End();
        if (reader.Fault is { } fault)
        {
            outer.Fail(fault.In("push"));
            return null;
        }

        var target = new PushTarget(url!, [.. headers.Keys], timeout ?? TimeSpan.FromSeconds(15), concurrency, max);
        return new PushInput(target, [.. headers.Values], key);
    }

    /// <summary>Reads the member <c>secret</c>; null when there is none.</summary>
    public static byte[]? ReadKey(ObjectReader reader)
    {
        var secret = reader.Text("secret");
        var key = secret is null ? null : PushSecrets.ParseKey(secret);
        if (secret is not null && key is null)
        {
            reader.Fail(
                "secret",
                $"must be {PushSecrets.Form}: {PushSecrets.FaultOf(secret)}; omit it to have one generated"
            );
        }

        return key;
    }

    /// <summary>
    /// Merges the specified header values with the stored ones, which are reused only for the same host. Otherwise
    /// a caller could change the URL, and have the secret values sent to a host of its own.
    /// </summary>
    /// <param name="previous">The subscription's previous webhook; null if it had none.</param>
    /// <param name="stored">Its secrets.</param>
    /// <param name="headers">All headers.</param>
    /// <returns>The error; null if every header has a value.</returns>
    public ValidationError? JoinHeaders(
        PushTarget? previous,
        PushSecrets? stored,
        out ImmutableArray<KeyValuePair<string, string>> headers
    )
    {
        headers = [];
        var isSameHost =
            previous?.Url.GetLeftPart(UriPartial.Authority) == Target.Url.GetLeftPart(UriPartial.Authority);
        var reusable = isSameHost ? stored?.Headers ?? [] : [];
        foreach (var (name, specified) in Target.HeaderNames.Zip(Values))
        {
            var value =
                specified
                ?? reusable.FirstOrDefault(one => one.Key.Equals(name, StringComparison.OrdinalIgnoreCase)).Value;
            if (value is null)
            {
                return new ValidationError(
                    JsonPaths.Member("push.headers", name),
                    "is null, which keeps the stored value, but no value is stored for this host"
                );
            }

            headers = headers.Add(new(name, value));
        }

        return null;
    }

    private static Uri? ReadUrl(ObjectReader reader)
    {
        var text = reader.Text("url");
        _ = UrlText.TryParse(text, out var url);
        var error = url switch
        {
            _ when text is null => "is missing",
            _ when text.Length > MaxTextLength => $"has more than {MaxTextLength} characters",
            not { Scheme: "http" or "https", Host.Length: > 0 } => "must be a URL that begins with https:// or http://",
            _ when text.Any(static character => character <= ' ') => "has a space or a control character",
            { UserInfo.Length: > 0 } => "has a user or a password, which responses would show: put them into headers",
            { Fragment.Length: > 0 } => "has a fragment, which is never sent in an HTTP request",
            _ => null,
        };
        if (error is not null)
        {
            reader.Fail("url", error);
        }

        return url;
    }

    private static SortedDictionary<string, string?> ReadHeaders(ObjectReader reader)
    {
        var headers = new SortedDictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        if (reader.Optional("headers") is not { } json)
        {
            return headers;
        }

        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() > MaxHeaders)
        {
            reader.Fail("headers", $"must be an object with at most {MaxHeaders} names and their values");
            return headers;
        }

        foreach (var header in json.EnumerateObject())
        {
            var value = header.Value.ValueKind == JsonValueKind.String ? header.Value.GetString() : null;
            if (
                header.Name.Length == 0
                || !header.Name.All(static character =>
                    char.IsAsciiLetterOrDigit(character) || NameSymbols.Contains(character)
                )
            )
            {
                // The name is not echoed, because it may be a whole header line with its secret.
                reader.Fail("headers", "has an invalid header name: letters, digits and '-' are expected");
            }
            else if (Check(header, value) is { } error)
            {
                reader.Fail(JsonPaths.Member("headers", header.Name), error);
            }
            else if (!headers.TryAdd(header.Name, value?.Trim()))
            {
                reader.Fail(JsonPaths.Member("headers", header.Name), "is specified twice");
            }
        }

        return headers;
    }

    /// <summary>
    /// Returns what is wrong with a header, or null. A JSON null is valid: it keeps the stored value.
    /// </summary>
    private static string? Check(JsonProperty header, string? value) =>
        value switch
        {
            _ when _reservedHeaders.Contains(header.Name, StringComparer.OrdinalIgnoreCase)
                    || _reservedPrefixes.Any(prefix =>
                        header.Name.StartsWith(prefix, StringComparison.OrdinalIgnoreCase)
                    ) => "is a header that the node sets itself",
            null => header.Value.ValueKind == JsonValueKind.Null ? null : "must be a string",
            { Length: > MaxTextLength } => $"has more than {MaxTextLength} characters",
            _ when value.AsSpan().ContainsAnyExceptInRange(' ', '~') =>
                "has a line break, or another character that is not printable ASCII",
            _ => null,
        };
}
