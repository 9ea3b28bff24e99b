using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>The permissions of a token. From monitor to admin, each role includes the ones before it.</summary>
[JsonConverter(typeof(WordConverter<TokenRole>))]
public enum TokenRole
{
    /// <summary>View the status and metrics of nodes and of the cluster.</summary>
    [JsonStringEnumMemberName("monitor")]
    Monitor,

    /// <summary>Read rows, and follow their changes.</summary>
    [JsonStringEnumMemberName("read")]
    Read,

    /// <summary>Write rows, and use leases and locks.</summary>
    [JsonStringEnumMemberName("write")]
    Write,

    /// <summary>Everything.</summary>
    [JsonStringEnumMemberName("admin")]
    Admin,

    /// <summary>Access only the tables shared with the site that has the token's name.</summary>
    [JsonStringEnumMemberName("site")]
    Site,

    /// <summary>Only list the members, and add and remove read replicas.</summary>
    [JsonStringEnumMemberName("replica")]
    Replica,
}

/// <summary>A token, without its secret.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Role">What it may do.</param>
/// <param name="On">
/// The rows that it is limited to: <c>orders</c> for a table, <c>kv/app/</c> for a key prefix; null for all.
/// </param>
/// <param name="Revision">The revision that made it, or last changed it.</param>
public sealed record TokenInfo(string Name, TokenRole Role, IReadOnlyList<string>? On, long Revision)
{
    /// <summary>The roles with key ranges that etcd's API granted it, which add to its rights; null for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Roles { get; init; }

    /// <summary>When the token expires; null for never.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? Expires { get; init; }

    /// <summary>What it may use of each node, by the names of <see cref="LimitNames"/>; null for no limits.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, long>? Limits { get; init; }

    /// <summary>The parts of the API that are taken away from it; null for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Without { get; init; }

    /// <summary>Whether a restore has disabled it. Nodes reject it until it is enabled.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Disabled { get; init; }
}

/// <summary>The kinds of objects that give access.</summary>
[JsonConverter(typeof(WordConverter<AccessKind>))]
public enum AccessKind
{
    /// <summary>A token, or a user of etcd's API.</summary>
    [JsonStringEnumMemberName("token")]
    Token,

    /// <summary>A role of etcd's API.</summary>
    [JsonStringEnumMemberName("role")]
    Role,

    /// <summary>An issuer of JWTs.</summary>
    [JsonStringEnumMemberName("issuer")]
    Issuer,
}

/// <summary>
/// Creates, lists and revokes the tokens that clients authenticate with (<c>/v1/tokens</c>). Requires an
/// administrator's token.
/// </summary>
public sealed class TokenCatalog
{
    private const string Path = "/v1/tokens";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal TokenCatalog(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>
    /// Creates a token, replacing any token with the same name. The secret is generated locally and only its hash is
    /// sent, so it can't be retrieved later.
    /// </summary>
    /// <param name="name">Its name: 1 to 64 letters, digits, or characters of <c>-_.:@</c>.</param>
    /// <param name="role">What it may do.</param>
    /// <param name="on">The rows that it is limited to, when it may read or write; null for all.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The token, as <see cref="RaftClusterOptions.Token"/> takes it.</returns>
    public Task<string> CreateAsync(
        string name,
        TokenRole role,
        IEnumerable<string>? on = null,
        CancellationToken cancellation = default
    ) => CreateAsync(name, new NewToken(role), on, cancellation);

    /// <summary>Creates a token that expires at a given time.</summary>
    /// <param name="name">Its name. A token that has this name stops working.</param>
    /// <param name="role">What it may do.</param>
    /// <param name="expires">The end date, which must be in the future.</param>
    /// <param name="on">The rows that it is limited to, when it may read or write; null for all.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The token, as <see cref="RaftClusterOptions.Token"/> takes it.</returns>
    public Task<string> CreateAsync(
        string name,
        TokenRole role,
        DateTimeOffset expires,
        IEnumerable<string>? on = null,
        CancellationToken cancellation = default
    ) => CreateAsync(name, new NewToken(role) { Expires = expires }, on, cancellation);

    /// <summary>Creates a token that expires after a duration, measured by the nodes' clocks.</summary>
    /// <param name="name">Its name. A token that has this name stops working.</param>
    /// <param name="role">What it may do.</param>
    /// <param name="ttl">The time to live, from one second to 365 days.</param>
    /// <param name="on">The rows that it is limited to, when it may read or write; null for all.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The token, as <see cref="RaftClusterOptions.Token"/> takes it.</returns>
    public Task<string> CreateAsync(
        string name,
        TokenRole role,
        TimeSpan ttl,
        IEnumerable<string>? on = null,
        CancellationToken cancellation = default
    ) => CreateAsync(name, new NewToken(role) { Ttl = Format(ttl) }, on, cancellation);

    /// <summary>Creates a token, which may have limits.</summary>
    /// <param name="name">Its name. A token that has this name stops working.</param>
    /// <param name="definition">What it may do, how much, and for how long.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The token, as <see cref="RaftClusterOptions.Token"/> takes it.</returns>
    public Task<string> CreateAsync(string name, TokenDefinition definition, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(definition);
        var token = new NewToken(definition.Role)
        {
            Ttl = definition.Ttl is { } ttl ? Format(ttl) : null,
            Expires = definition.Expires,
            Limits = definition.Limits,
            Without = definition.Without,
        };
        return CreateAsync(name, token, definition.On, cancellation);
    }

    /// <summary>Changes a token's limits, or what is taken away from it. Its secret stays.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="change">What changes.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The token after the change; null if there is no such token.</returns>
    public async Task<TokenInfo?> ChangeAsync(string name, TokenChange change, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Write(
                "token.change",
                HttpMethod.Patch,
                $"{Path}/{KeyPath.Encode(name)}",
                JsonSerializer.SerializeToUtf8Bytes(change, ClientJson.Default.TokenChange),
                WriteOptions.Default with
                {
                    ContentType = "application/json",
                }
            ),
            cancellation
        );
        // If the body is malformed, the exception still reports that the change was applied.
        return response.Status is HttpStatusCode.NotFound
            ? null
            : Requests.Body(response, ClientJson.Default.TokenInfo, Outcome.Applied);
    }

    /// <summary>Enables a token, role or issuer that a restore or a recovery has disabled.</summary>
    /// <param name="kind">What it is.</param>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether it exists.</returns>
    public async Task<bool> EnableAsync(AccessKind kind, string name, CancellationToken cancellation = default)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(new EnableBody(kind, name), ClientJson.Default.EnableBody);
        var options = WriteOptions.Default with { ContentType = "application/json" };
        var call = _requests.Write("access.enable", HttpMethod.Post, "/v1/enable", body, options);
        return (await _dispatcher.SendAsync(call, cancellation)).Status is not HttpStatusCode.NotFound;
    }

    /// <summary>Returns a token's rights and the hash of its secret, as JSON for <see cref="ImportAsync"/>.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Null if there is no such token.</returns>
    public async Task<string?> ExportAsync(string name, CancellationToken cancellation = default)
    {
        var call = _requests.Read(
            "token.export",
            $"/v1/tables/$tokens/rows/{KeyPath.Encode(name)}",
            ReadOptions.Default
        );
        var response = await _dispatcher.SendAsync(call, cancellation);
        return response.Status is HttpStatusCode.NotFound ? null : Encoding.UTF8.GetString(response.Body);
    }

    /// <summary>Whether this site has revoked a token, or deleted an issuer.</summary>
    /// <param name="key">
    /// <c>token/NAME/SHA256</c> with the hash from <see cref="ExportAsync"/>, <c>token/NAME</c> for a user with a
    /// password, or <c>issuer/NAME</c>.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<bool> IsRevokedAsync(string key, CancellationToken cancellation = default)
    {
        var options = new ReadOptions { Consistency = Consistency.Linearizable };
        var call = _requests.Read("token.revoked", $"/v1/tables/$revoked/rows/{KeyPath.Encode(key)}", options);
        return (await _dispatcher.SendAsync(call, cancellation)).Status is not HttpStatusCode.NotFound;
    }

    /// <summary>Makes a token of another cluster work here too, with the same secret.</summary>
    /// <param name="name">Its name. A token that has this name stops working.</param>
    /// <param name="exported">The result of <see cref="ExportAsync"/> at the other cluster.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">It has expired, or is a user of etcd's API.</exception>
    public Task ImportAsync(string name, string exported, CancellationToken cancellation = default) =>
        PutAsync(name, Encoding.UTF8.GetBytes(exported), cancellation);

    private static string Format(TimeSpan ttl) => FormattableString.Invariant($"{(long)ttl.TotalMilliseconds}ms");

    private async Task<string> CreateAsync(
        string name,
        NewToken token,
        IEnumerable<string>? on,
        CancellationToken cancellation
    )
    {
        var secret = Base64Url.EncodeToString(RandomNumberGenerator.GetBytes(32));
        var body = JsonSerializer.SerializeToUtf8Bytes(
            token with
            {
                On = on is null ? null : [.. on.Select(rows => Prefixes.Checked(rows, "A token's limit", nameof(on)))],
                Sha256 = Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes(secret))),
            },
            ClientJson.Default.NewToken
        );
        await PutAsync(name, body, cancellation);
        return $"{name}.{secret}";
    }

    private async Task PutAsync(string name, byte[] body, CancellationToken cancellation)
    {
        var options = WriteOptions.Default with { ContentType = "application/json" };
        var call = _requests.Write("token.create", HttpMethod.Put, $"{Path}/{KeyPath.Encode(name)}", body, options);
        _ = await _dispatcher.SendAsync(call, cancellation);
    }

    /// <summary>Lists all tokens in order of name.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<IReadOnlyList<TokenInfo>> ListAsync(CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("token.list", Path, ReadOptions.Default),
            cancellation
        );
        return Requests.Body(response, ClientJson.Default.TokensBody).Items
            ?? throw Requests.Malformed("a list of tokens");
    }

    /// <summary>Revokes a token. From then on nodes reject it.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the token existed.</returns>
    public async Task<bool> RevokeAsync(string name, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Write(
                "token.revoke",
                HttpMethod.Delete,
                $"{Path}/{KeyPath.Encode(name)}",
                body: default,
                WriteOptions.Default
            ),
            cancellation
        );
        return response.Status is not HttpStatusCode.NotFound;
    }
}

/// <summary>The body of the request that creates a token. It has the hash of the secret, never the secret.</summary>
internal sealed record NewToken(
    TokenRole Role,
    IReadOnlyList<string>? On = null,
    string? Sha256 = null,
    DateTimeOffset? Expires = null,
    string? Ttl = null,
    IReadOnlyDictionary<string, long>? Limits = null,
    IReadOnlyList<string>? Without = null
);

internal sealed record EnableBody(AccessKind Kind, string Name);

internal sealed record TokensBody(IReadOnlyList<TokenInfo>? Items);
