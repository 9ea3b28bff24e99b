using System.Globalization;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>
/// Sends signed requests to receivers. It is the only place that connects to addresses that a subscription names. It
/// follows no redirect, uses no proxy, presents no certificate, and reads nothing of a response but its status and
/// <c>Retry-After</c>. It has at most one socket, so it is for one request at a time.
/// </summary>
internal sealed class WebhookSender : IDisposable
{
    private static readonly TimeSpan _maxRetryAfter = TimeSpan.FromHours(24);
    private static readonly string _agent = $"raftcluster/{Product.Version}";

    private readonly AddressGuard _guard;
    private readonly TimeProvider _time;
    private readonly HttpMessageInvoker _http;
    private readonly CancellationTokenSource _closed = new();

    /// <param name="resolve">Finds the addresses of a name; null for the system's resolver.</param>
    public WebhookSender(HostAllowList allowed, TimeProvider time, NameResolver? resolve = null)
    {
        _guard = new AddressGuard(allowed, resolve ?? HostResolver.Webhooks.ResolveAsync);
        _time = time;
        var handler = OutboundHttp.CreateHandler(ConnectAsync);
        // Send no trace headers to the receiver.
        handler.ActivityHeadersPropagator = null;
        handler.ConnectTimeout = TimeSpan.FromSeconds(30);
        // Renew connections, so that names are resolved and certificates are checked again.
        handler.PooledConnectionLifetime = TimeSpan.FromMinutes(2);
        handler.MaxConnectionsPerServer = 1;
        handler.MaxResponseDrainSize = 64 << 10;
        // The next request waits for the socket while the rest of a response is read.
        handler.ResponseDrainTimeout = TimeSpan.FromMilliseconds(100);
        _http = new HttpMessageInvoker(handler);
    }

    /// <summary>Makes one attempt.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled it.</exception>
    public async Task<DeliveryOutcome> SendAsync(
        PushTarget target,
        PushSecrets secrets,
        PushBody body,
        CancellationToken cancellation
    )
    {
        using var request = Compose(target.Url, secrets, body);
        using var limit = new CancellationTokenSource(target.Timeout, _time);
        await using var link = cancellation.UnsafeRegister(
            static state => ((CancellationTokenSource)state!).Cancel(),
            limit
        );
        try
        {
            using var response = await _http.SendAsync(request, limit.Token);
            return OutcomeOf(response);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return new DeliveryOutcome.Failed("the receiver did not answer within the time limit");
        }
        catch (HttpRequestException rejected) when (rejected.InnerException is AddressRejectedException cause)
        {
            return new DeliveryOutcome.Failed(cause.Message);
        }
        catch (HttpRequestException failed)
        {
            return new DeliveryOutcome.Failed(Explain(failed));
        }
    }

    public void Dispose()
    {
        // Otherwise the handler would keep connecting after the request was cancelled, with a socket that no budget
        // counts.
        _closed.Cancel();
        _http.Dispose();
        _closed.Dispose();
    }

    /// <summary>
    /// Describes a failure without the exception's message, which may quote what the other side sent.
    /// </summary>
    private static string Explain(HttpRequestException failed) =>
        failed.HttpRequestError switch
        {
            HttpRequestError.NameResolutionError => "the receiver's name can't be resolved",
            HttpRequestError.SecureConnectionError =>
                "TLS failed: the receiver does not support it, or its certificate is not trusted or not for this name"
                    + "; its certificate file must include the intermediate CAs, because the node downloads none",
            HttpRequestError.ConnectionError when failed.InnerException is SocketException socket =>
                $"the node can't connect to the receiver: {socket.Message}",
            HttpRequestError.InvalidResponse or HttpRequestError.ConfigurationLimitExceeded =>
                "the receiver's response is not valid HTTP",
            _ => "the connection ended before the receiver answered",
        };

    private HttpRequestMessage Compose(Uri url, PushSecrets secrets, PushBody body)
    {
        var content = new ReadOnlyMemoryContent(body.Bytes);
        var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = content };
        foreach (var (name, value) in secrets.Headers)
        {
            // .NET rejects a header of the content, such as Content-Language, among those of the request.
            if (!request.Headers.TryAddWithoutValidation(name, value))
            {
                content.Headers.TryAddWithoutValidation(name, value);
            }
        }

        content.Headers.TryAddWithoutValidation("Content-Type", body.ContentType);
        if (!request.Headers.NonValidated.Contains("User-Agent"))
        {
            request.Headers.TryAddWithoutValidation("User-Agent", _agent);
        }

        // Sign as the Standard Webhooks specification says. While a secret is rotated, there are several keys.
        var now = _time.GetUtcNow();
        var keys = secrets.KeysAt(now);
        var timestamp = now.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
        request.Headers.TryAddWithoutValidation("webhook-id", body.Id);
        request.Headers.TryAddWithoutValidation("webhook-timestamp", timestamp);
        request.Headers.TryAddWithoutValidation(
            "webhook-signature",
            WebhookSignature.Sign(keys, body.Id, timestamp, body.Bytes.Span)
        );
        return request;
    }

    private DeliveryOutcome OutcomeOf(HttpResponseMessage response)
    {
        var status = (int)response.StatusCode;
        if (response.IsSuccessStatusCode)
        {
            return new DeliveryOutcome.Delivered();
        }

        if (response.StatusCode == HttpStatusCode.Gone)
        {
            return new DeliveryOutcome.Gone("the receiver answered 410: it wants no more requests");
        }

        // Retry-After is a delay or a date. Wait at least a second: a date in the past must not use up all attempts at
        // once.
        var retryAfter = response.Headers.RetryAfter;
        TimeSpan? pause = (retryAfter?.Delta ?? (retryAfter?.Date - _time.GetUtcNow())) is { } specified
            ? TimeSpan.FromTicks(Math.Clamp(specified.Ticks, TimeSpan.TicksPerSecond, _maxRetryAfter.Ticks))
            : null;
        var hint = status is >= 300 and < 400 ? ", and the node follows no redirect" : "";
        return new DeliveryOutcome.Failed($"the receiver answered {status}{hint}", pause) { Status = status };
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken timeout)
    {
        using var connecting = CancellationTokenSource.CreateLinkedTokenSource(timeout, _closed.Token);
        return await _guard.ConnectAsync(context, _time, connecting.Token);
    }
}
