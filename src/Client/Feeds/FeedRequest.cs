using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Client;

/// <summary>One attempt to open a change feed at one node.</summary>
/// <param name="dispatcher">Carries the request.</param>
/// <param name="endpoint">The node.</param>
/// <param name="target">The path and query.</param>
internal sealed class FeedRequest(Dispatcher dispatcher, Uri endpoint, string target)
{
    /// <summary>Returns the feed, or the failed attempt.</summary>
    /// <param name="session">A token of the history being followed. A node with another history rejects it.</param>
    /// <param name="cancellation">Cancels the call.</param>
    internal async Task<(FeedConnection? Feed, Attempt? Failed)> OpenAsync(
        string? session,
        CancellationToken cancellation
    )
    {
        // An address that the client has learned from the cluster may belong to another cluster by now. So it must
        // first show a session token of our cluster, its proof. A configured endpoint needs none, and both are null.
        var (proof, failedCheck) = await dispatcher.Sender.CheckAsync(
            endpoint,
            FeedConnection.Limits.Idle,
            cancellation
        );
        if (failedCheck is not null)
        {
            return (null, failedCheck);
        }

        // Another cluster may also take the address after the check. It rejects the proof, as it does our session.
        var (feed, failed) = await ConnectAsync(session ?? proof, cancellation);
        if (failed is not null && dispatcher.Connection.Addresses.FindLearned(endpoint) is { } learned)
        {
            // Such a rejection becomes a failure of the address, so that the caller tries another node.
            failed = learned.Judge(failed, AttemptSender.IssuedSession(session, failed), hasSentProof: session is null);
        }

        return (feed, failed);
    }

    private async Task<(FeedConnection? Feed, Attempt? Failed)> ConnectAsync(
        string? session,
        CancellationToken cancellation
    )
    {
        using var timer = new AttemptTimer(dispatcher.Monitor, endpoint, FeedConnection.Limits, cancellation);
        HttpResponseMessage? response = null;
        try
        {
            // The timer gives up on an unresponsive node only if there is another endpoint to go to.
            response = await (
                dispatcher.Monitor.HasAlternative(endpoint)
                    ? SendAsync(dispatcher.Http, session, timer.Token)
                    : SendHedgedAsync(session, timer.Token)
            );
            if (response.StatusCode != HttpStatusCode.OK)
            {
                return (null, await ResponseReader.ReadAsync(response, dispatcher.Time, timer, max: null, timer.Token));
            }

            var body = await response.Content.ReadAsStreamAsync(timer.Token);
            var feed = new FeedConnection(response, body, dispatcher.Monitor, endpoint);

            // The feed owns the response now, so the finally block must not dispose it.
            response = null;
            return (feed, null);
        }
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            return (null, FeedConnection.Lost(failed, timeoutReason: timer.Reason, errorPrefix: ""));
        }
        finally
        {
            response?.Dispose();
        }
    }

    /// <summary>
    /// Sends further copies of a late request if the endpoint is a load balancer. Each of those gets a new connection,
    /// because a pooled one may lead to the node that does not respond.
    /// </summary>
    private Task<HttpResponseMessage> SendHedgedAsync(string? session, CancellationToken cancellation)
    {
        var sent = 0;
        return HedgedRead.SendAsync(
            end => SendAsync(sent++ == 0 ? dispatcher.Http : dispatcher.Connection.Transport.Unpooled, session, end),
            Timeouts.Of(dispatcher.Options.SilenceTimeout),
            dispatcher.Time,
            mayCopy: () => dispatcher.Monitor.IsBalancer(endpoint),
            cancellation
        );
    }

    private async Task<HttpResponseMessage> SendAsync(HttpMessageInvoker http, string? session, CancellationToken end)
    {
        using var request = Requests.Message(dispatcher.Options, HttpMethod.Get, endpoint, target);
        if (dispatcher.WorkOwner is { } owner)
        {
            request.Options.Set(CallOwner.Key, owner);
        }

        request.Headers.Put("Accept", "application/x-ndjson; session=true");
        if (session is not null)
        {
            request.Headers.Put("Raft-Session", session);
        }

        // The node may not be the one that has served the session so far.
        if (dispatcher.Options.ReadFrom is not null)
        {
            request.Headers.Put("Raft-Consistency", WireNames.Of(Consistency.Session));
        }

        return await http.SendAsync(request, end);
    }
}
