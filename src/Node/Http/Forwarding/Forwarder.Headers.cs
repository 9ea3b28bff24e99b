using Microsoft.Extensions.Primitives;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <content>
/// The forwarder sends clients' requests to the leader. This part chooses the headers that pass to the leader, and
/// those that pass back to the client. <c>_node</c> is this node's id, and <c>_security</c> has its credentials.
/// </content>
internal sealed partial class Forwarder
{
    /// <summary>Tells the forwarding node that its request had no effect here, and must find the leader.</summary>
    public static void MarkAsRefused(HttpResponse response)
    {
        response.Headers[HeaderNames.ForwardRejected] = "true";
        response.Headers[HeaderNames.Attempt] = "not-applied";
    }

    public static void AddAttemptHeader(HttpRequestMessage request, RequestContext call)
    {
        if (call.OutgoingOrigin is { } origin)
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.Attempt, origin.ToHeader());
        }
    }

    /// <summary>Sets the headers of a forwarded request. The leader may work on it for the time <c>wait</c>.</summary>
    private void CopyRequestHeaders(Call call, HttpRequestMessage request, TimeSpan wait)
    {
        CopyOptionHeaders(call, request);
        CopyCredentials(call, request);
        AddAttemptHeader(request, call);

        // This header marks a retry. Without it, the leader or a replica could apply the write twice.
        if (SiteAttempts.RepeatToForward(call) is { } repeat)
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.IdempotencyRepeat, repeat);
        }

        if (call.Request.Headers.Accept is { Count: > 0 } accept)
        {
            request.Headers.TryAddWithoutValidation("Accept", (IEnumerable<string?>)accept);
        }

        if (call.Request.ContentType is { } contentType)
        {
            request.Content?.Headers.TryAddWithoutValidation("Content-Type", contentType);
        }

        request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(wait));
        request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);
        request.Headers.TryAddWithoutValidation(HeaderNames.Incarnation, Cluster.Incarnation);

        // This proves that the request comes from a node. The leader then does not count it against the caller's limits
        // again, and its audit log names this node.
        _security.AuthorizeAsProxy(request);

        // The leader's audit log records the client's program. Requests for rows omit the header, to save its bytes.
        if (!call.IsRowRequest && call.Request.Headers.UserAgent is { Count: > 0 } agent)
        {
            request.Headers.TryAddWithoutValidation("User-Agent", (IEnumerable<string?>)agent);
        }
    }

    /// <summary>Copies the request's options, such as <c>Raft-Consistency</c> and <c>If-Match</c>.</summary>
    private static void CopyOptionHeaders(Call call, HttpRequestMessage request)
    {
        foreach (var (name, values) in call.Request.Headers)
        {
            // This node sets Wait and ForwardedBy itself. A response header that the client has echoed is dropped.
            if (
                RequestOptionNames.Headers.TryGetValue(name, out var option)
                && option is not (RequestOption.Wait or RequestOption.ForwardedBy or RequestOption.EchoedResponseHeader)
            )
            {
                request.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values);
            }
        }
    }

    private void CopyCredentials(Call call, HttpRequestMessage request)
    {
        // The leader authenticates the caller again, so it does not matter if this node's tokens are stale.
        if (call.Request.Headers.Authorization is { Count: > 0 } authorization)
        {
            request.Headers.TryAddWithoutValidation("Authorization", (IEnumerable<string?>)authorization);
        }
        else
        {
            AddCallerHeader(request, HttpCredentials.OfCertificate(call.Request, _security));
        }
    }

    /// <summary>Names a caller that authenticated with a client certificate, which only this node can see.</summary>
    private void AddCallerHeader(HttpRequestMessage request, in Credentials credentials)
    {
        // Admins is null if the cluster requires no tokens, and then the caller does not matter.
        if (credentials.Name is { } name && _security.Admins is not null)
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.Caller, name);
        }
    }

    private static void CopyStatusAndHeaders(Call call, HttpResponseMessage response)
    {
        call.Response.StatusCode = (int)response.StatusCode;
        var headers = call.Response.Headers;
        foreach (var (name, values) in response.Headers.NonValidated)
        {
            if (name.Equals(HeaderNames.Cost, StringComparison.OrdinalIgnoreCase))
            {
                // The leader reports the bytes of rows that the request took, which count against the caller's limits.
                call.ChargeReportedCost(values.ToString());
            }
            else if (!IsHopByHop(name))
            {
                headers[name] = values.Count == 1 ? values.ToString() : new StringValues([.. values]);
            }
        }

        foreach (var (name, values) in response.Content.Headers.NonValidated)
        {
            headers[name] = values.Count == 1 ? values.ToString() : new StringValues([.. values]);
        }

        // The leader has replayed the outcome of this node's own earlier attempt. For the client that is no replay.
        if (call.Replay == Replay.OfOwnAttempt)
        {
            headers.Remove(HeaderNames.Replayed);
        }

        // Raft-Node and Raft-Role describe the node that the client talks to, not the leader.
        call.Api.Headers.SetForwarded(headers);
        CacheHeaders.Set(call);
    }

    private static bool IsHopByHop(string name) =>
        name.Equals("Date", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Connection", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Transfer-Encoding", StringComparison.OrdinalIgnoreCase);
}
