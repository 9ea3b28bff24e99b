using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Defines, inspects and consumes one subscription: a named consumer of changes, whose progress the cluster tracks.
/// </summary>
public sealed partial class SubscriptionClient
{
    private readonly SubscriptionCalls _calls;
    private readonly string _path;

    internal SubscriptionClient(string name, SubscriptionCalls calls)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        Name = name;
        _calls = calls;
        _path = $"{SubscriptionCalls.Path}/{Uri.EscapeDataString(name)}";
    }

    /// <summary>Its name.</summary>
    public string Name { get; }

    /// <summary>Creates the subscription, or changes its definition while keeping its progress.</summary>
    /// <param name="definition">Which changes it delivers, and how.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<DefinedSubscription> DefineAsync(
        SubscriptionDefinition definition,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        var json = JsonSerializer.SerializeToUtf8Bytes(definition, SubscriptionJson.Default.SubscriptionDefinition);
        return DefineAsync(json, cancellationToken);
    }

    /// <summary>Creates the subscription, or changes its definition, from raw JSON.</summary>
    /// <param name="json">The definition.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<DefinedSubscription> DefineAsync(
        ReadOnlyMemory<byte> json,
        CancellationToken cancellationToken = default
    ) => StoreAsync(SubscriptionCalls.Write("define", HttpMethod.Put, _path, json), cancellationToken);

    /// <summary>Returns the subscription's status.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>Null when there is no such subscription.</returns>
    public async Task<SubscriptionStatus?> GetAsync(CancellationToken cancellationToken = default)
    {
        var response = await _calls.Dispatcher.SendAsync(SubscriptionCalls.Read("get", _path), cancellationToken);
        return response.Status is HttpStatusCode.NotFound
            ? null
            : SubscriptionCalls.Body(response, SubscriptionJson.StatusOf);
    }

    /// <summary>Deletes the subscription, with its progress and its dead letters.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>Whether it existed.</returns>
    public async Task<bool> DeleteAsync(CancellationToken cancellationToken = default)
    {
        var call = SubscriptionCalls.Write("delete", HttpMethod.Delete, _path);
        return (await _calls.Dispatcher.SendAsync(call, cancellationToken)).Status is not HttpStatusCode.NotFound;
    }

    /// <summary>Pauses delivery. The cluster continues to retain history for the subscription.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<SubscriptionStatus> PauseAsync(CancellationToken cancellationToken = default) =>
        _calls.SendAsync(Post("pause"), SubscriptionJson.StatusOf, cancellationToken);

    /// <summary>Resumes delivery. Events that are waiting for a retry become due at once.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<SubscriptionStatus> ResumeAsync(CancellationToken cancellationToken = default) =>
        _calls.SendAsync(Post("resume"), SubscriptionJson.StatusOf, cancellationToken);

    /// <summary>
    /// Restarts delivery from another revision. This also recovers a lost subscription: one whose undelivered history
    /// was compacted.
    /// </summary>
    /// <param name="from">The first revision: 0 for all rows first, null for the next change.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<DefinedSubscription> ReplayAsync(long? from, CancellationToken cancellationToken = default)
    {
        var call = Post("replay", $"{{\"from\":{from?.ToString(CultureInfo.InvariantCulture) ?? "\"now\""}}}");

        // A call with "now" must not be retried: "now" would be later then, and skip the changes in between.
        return StoreAsync(call with { IsRepeatable = from is not null }, cancellationToken);
    }

    /// <summary>Delivers its dead letters again.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<SubscriptionStatus> ReplayDeadLettersAsync(CancellationToken cancellationToken = default) =>
        _calls.SendAsync(Post("replay", "{\"dead\":true}"), SubscriptionJson.StatusOf, cancellationToken);

    /// <summary>Permanently deletes the dead letters.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<SubscriptionStatus> DiscardDeadLettersAsync(CancellationToken cancellationToken = default)
    {
        // The call must not be retried, because a retry could discard new dead letters that nobody has seen.
        var call = SubscriptionCalls.Write("discard", HttpMethod.Delete, $"{_path}/dead") with
        {
            IsRepeatable = false,
        };
        return _calls.SendAsync(call, SubscriptionJson.StatusOf, cancellationToken);
    }

    /// <summary>Lists its dead letters, page by page.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async IAsyncEnumerable<DeadLetter> ListDeadLettersAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var owner = _calls.Dispatcher.GetOwner();
        for (var query = ""; query is not null; )
        {
            var (letters, next) = await _calls.SendAsync(
                SubscriptionCalls.Read("dead", $"{_path}/dead{query}") with
                {
                    Owner = owner,
                },
                static json =>
                    (
                        json.GetProperty("items").EnumerateArray().Select(SubscriptionJson.DeadLetterOf).ToList(),
                        json.TryGetProperty("next", out var next) ? next.GetString() : null
                    ),
                cancellationToken
            );
            foreach (var letter in letters)
            {
                yield return letter;
            }

            query = next is null ? null : $"?after={Uri.EscapeDataString(next)}";
        }
    }

    /// <summary>Rotates a webhook's signing secret. Requests are also signed with the old one for 24 hours.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The new secret.</returns>
    public async Task<string> RotateSecretAsync(CancellationToken cancellationToken = default)
    {
        // Generate the secret here, so that a lost response does not lose it.
        var secret = $"whsec_{Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}";
        _ = await StoreAsync(Post("secret", $"{{\"secret\":\"{secret}\"}}"), cancellationToken);
        return secret;
    }

    private Call Post(string action, string body = "") =>
        SubscriptionCalls.Write(action, HttpMethod.Post, $"{_path}/{action}", Encoding.UTF8.GetBytes(body));

    // Sends a call whose response is the subscription's stored definition.
    private async Task<DefinedSubscription> StoreAsync(Call call, CancellationToken cancellationToken)
    {
        var response = await _calls.Dispatcher.SendAsync(call, cancellationToken);
        return SubscriptionCalls.Body(
            response,
            json =>
                json.Deserialize(SubscriptionJson.Default.DefinedSubscription)! with
                {
                    IsNew = response.Status is HttpStatusCode.Created,
                    Json = json.GetRawText(),
                }
        );
    }
}
