using System.Buffers.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Caches the token of <see cref="RaftClusterOptions.RenewToken"/>, and renews it before it expires. All requests
/// share one renewal. It uses the wall clock, which also runs while a device sleeps.
/// </summary>
/// <remarks>
/// For example, a JWT lasts for 60 minutes. From minute 40 on, the next request starts a renewal in the background, and
/// still uses the old token. A request waits for a renewal only if there is no token, if the token has expired, or if a
/// node has rejected it. The application's callback is told which token was rejected, so that it can bypass its cache.
/// </remarks>
internal sealed class TokenRenewal(Func<string?, CancellationToken, ValueTask<string>> renew, TimeProvider time)
{
    /// <summary>The part of a JWT's lifetime after which it is renewed.</summary>
    private const double RenewalPoint = 2.0 / 3;

    /// <summary>The pause after a renewal that failed or returned the same token.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>A callback that hangs is cancelled after this time, so that it can be called again.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    /// <summary>The lifetime of a token that specifies none.</summary>
    private static readonly TimeSpan _unlimited = TimeSpan.FromDays(36_500);

    private readonly Lock _gate = new();
    private volatile Cached? _cached;
    private Renewal? _last;

    /// <summary>Returns the current token.</summary>
    /// <param name="rejected">A token that a node has just rejected.</param>
    /// <param name="cancellation">Ends the wait, but not the renewal.</param>
    /// <exception cref="HttpRequestException">The callback failed, so the request is not sent.</exception>
    internal async ValueTask<string?> GetAsync(string? rejected, CancellationToken cancellation)
    {
        while (true)
        {
            var now = time.GetUtcNow();
            if (_cached is { } cached && cached.Token != rejected && now < cached.ExpiresAt)
            {
                // A renewal that is due runs in the background. So a callback that is slow or fails delays no request
                // while the token lasts.
                if (now >= cached.RenewAt)
                {
                    _ = JoinOrStart(rejected: null, now);
                }

                return cached.Token;
            }

            var renewal = JoinOrStart(rejected, now);
            if (await renewal.Failure.Task.WaitAsync(cancellation) is { } failure)
            {
                throw new RenewalException(failure);
            }

            // A renewal that was not told of the rejection may have returned the rejected token from the callback's own
            // cache. In that case loop, and start one that is told.
            var token = _cached?.Token;
            var wasToldOfRejection = renewal.Rejected == rejected;
            if (token is not null && (token != rejected || wasToldOfRejection))
            {
                return token;
            }
        }
    }

    /// <summary>
    /// Asks the callback for a newer token after a node has responded with 403. The user may have gained the missing
    /// right since the token was issued, as by joining a group.
    /// </summary>
    internal async ValueTask<string?> GetNewerAsync(CancellationToken cancellation)
    {
        _ = await JoinOrStart(rejected: null, time.GetUtcNow()).Failure.Task.WaitAsync(cancellation);
        return _cached?.Token;
    }

    /// <summary>
    /// Drops the token when the user signs out. The result of a renewal in progress is dropped too, because it may be
    /// that user's token.
    /// </summary>
    internal void Forget()
    {
        lock (_gate)
        {
            (_cached, _last) = (null, null);
        }
    }

    /// <summary>Returns the newest token without waiting, even an expired one. Starts a renewal that is due.</summary>
    internal string? Peek()
    {
        var now = time.GetUtcNow();
        if (now >= _cached?.RenewAt)
        {
            _ = JoinOrStart(rejected: null, now);
        }

        return _cached?.Token;
    }

    /// <summary>
    /// Returns a JWT's whole lifetime, and what is left of it, which is less if the callback had it in a cache. If the
    /// local time lies outside the lifetime, the clock is assumed to be wrong, and the whole lifetime is left. A token
    /// that is no JWT is used until a node rejects it.
    /// </summary>
    private static (TimeSpan Whole, TimeSpan Left) LifetimeOf(string token, DateTimeOffset now)
    {
        if (token.Split('.') is not [_, var payload, _])
        {
            return (_unlimited, _unlimited);
        }

        try
        {
            using var claims = JsonDocument.Parse(Base64Url.DecodeFromChars(payload));
            var left = Claim(claims, "exp") - (now.ToUnixTimeMilliseconds() / 1000.0);
            var whole = (Claim(claims, "exp") - Claim(claims, "iat")) ?? left;
            return whole > 0 && whole < _unlimited.TotalSeconds
                ? (
                    TimeSpan.FromSeconds(whole.Value),
                    TimeSpan.FromSeconds(left > 0 && left < whole ? left.Value : whole.Value)
                )
                : (_unlimited, _unlimited);
        }
        catch (Exception opaque) when (opaque is FormatException or JsonException or InvalidOperationException)
        {
            return (_unlimited, _unlimited);
        }

        static double? Claim(JsonDocument claims, string name) =>
            claims.RootElement.TryGetProperty(name, out var claim) ? claim.GetDouble() : null;
    }

    private Renewal JoinOrStart(string? rejected, DateTimeOffset now)
    {
        Renewal renewal;
        lock (_gate)
        {
            if (_last is { } last && CanJoin(last, rejected, now))
            {
                return last;
            }

            _last = renewal = new Renewal(rejected, now);
        }

        _ = RenewAsync(renewal);
        return renewal;
    }

    /// <summary>Whether a request uses the result of the last renewal, instead of starting another one.</summary>
    private static bool CanJoin(Renewal last, string? rejected, DateTimeOffset now)
    {
        var failure = last.Failure.Task;
        if (!failure.IsCompleted)
        {
            return true;
        }

        // Right after a renewal that failed, or that was for the same rejected token, another one would only flood the
        // identity provider. Duration() is the absolute value, because the wall clock may jump back.
        var isRecent = (now - last.StartedAt).Duration() < _pause;
        var hasFailed = failure.Result is not null;
        return isRecent && (hasFailed || last.Rejected == rejected);
    }

    private async Task RenewAsync(Renewal renewal)
    {
        try
        {
            using var timeout = new CancellationTokenSource(_timeout, time);
            var renewed = await renew(renewal.Rejected, timeout.Token).AsTask().WaitAsync(timeout.Token);
            var token = HeaderText.Of(renewed, "The token");
            var (whole, left) = LifetimeOf(token, renewal.StartedAt);
            lock (_gate)
            {
                // Ignore the result if Forget was called meanwhile. If the callback has returned the cached token
                // again, keep its times, or each renewal could extend its lifetime.
                if (ReferenceEquals(_last, renewal) && token != _cached?.Token)
                {
                    var expiresAt = renewal.StartedAt + left;
                    _cached = new Cached(token, expiresAt - (whole * (1 - RenewalPoint)), expiresAt);
                }
            }

            renewal.Failure.SetResult(null);
        }
        catch (Exception failure)
        {
            renewal.Failure.SetResult(failure);
        }
    }

    private sealed record Cached(string Token, DateTimeOffset RenewAt, DateTimeOffset ExpiresAt);

    private sealed record Renewal(string? Rejected, DateTimeOffset StartedAt)
    {
        /// <summary>Ends with the renewal. Its result is null after a success.</summary>
        internal TaskCompletionSource<Exception?> Failure { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>Counts as a connection that was never made, so the call is retried and keeps its outcome.</summary>
    private sealed class RenewalException(Exception cause)
        : HttpRequestException(HttpRequestError.ConnectionError, $"RenewToken failed: {cause.Message}", cause)
    {
        /// <summary>Errors show the innermost message, which alone would seem to be about the node.</summary>
        public override Exception GetBaseException() => this;
    }
}
