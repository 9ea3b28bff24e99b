using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Batches;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Http.Indexes;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// Translates each <see cref="Result"/> of the protocol-independent handlers into an HTTP status, headers and body.
/// </summary>
internal static class ResultResponses
{
    public static ValueTask WriteResponseAsync(Call call, Result result) =>
        result switch
        {
            Result.Written written => RowResponses.WrittenAsync(
                call,
                written.Revision,
                written.Version,
                written.Lease,
                written.Existed
            ),
            Result.Transacted transacted => Transact.WriteResponseAsync(call, transacted, view: null),
            Result.AlreadyResponded => ValueTask.CompletedTask,
            Result.Deleted deleted => RowResponses.DeletedAsync(call, deleted.Revision),
            Result.Rejected rejected => call.RejectAsync(rejected.Problem),
            Result.Accepted accepted => WriteResponseAsync(call, accepted),
            Result.Inserted inserted => WriteResponseAsync(call, inserted),
            Result.RangeDeleted deleted => RowResponses.DeletedAsync(call, deleted.Revision, deleted.Count),
            Result.Dropped dropped => OkAsync(call, dropped.Revision, $"\"deleted\":true,\"rows\":{dropped.Rows}"),
            Result.LeaseGranted granted => WriteResponseAsync(call, granted),
            Result.LockHeld held => WriteResponseAsync(call, held),
            Result.LockReleased released => OkAsync(call, released.Revision, "\"released\":true"),
            Result.Enabled enabled => OkAsync(call, enabled.Revision, "\"enabled\":true"),
            Result.Compacted compacted => CompactHistory.WriteResponseAsync(call, compacted),
            Result.TokenCreated created => WriteResponseAsync(call, created),
            Result.Batched batched => PostBatch.WriteResponseAsync(call, batched),
            Result.TableDefined defined => WriteTable.WriteResponseAsync(call, defined),
            Result.ColumnChanged changed => WriteColumn.WriteResponseAsync(call, changed),
            Result.TableFound found => ReadTable.WriteResponseAsync(call, found),
            Result.TablesListed listed => ReadTables.WriteResponseAsync(call, listed),
            HistoryListed listed => ReadHistory.WriteResponseAsync(call, listed),
            TableEnsured ensured => EnsureTable.WriteResponseAsync(call, ensured),
            IndexFound found => IndexEndpoint.WriteResponseAsync(call, found),
            IndexesListed listed => IndexEndpoint.WriteResponseAsync(call, listed),
            IndexVerified verified => IndexEndpoint.WriteResponseAsync(call, verified),
            Result.TokenFound found => ReadTokens.WriteResponseAsync(call, found),
            Result.TokensListed listed => ReadTokens.WriteResponseAsync(call, listed),
            Result.LockFound found => ReadLock.WriteResponseAsync(call, found),
            Result.LocksListed listed => ReadLocks.WriteResponseAsync(call, listed),
            Result.LeaseTime kept => RenewLease.WriteResponseAsync(call, kept),
            Result.LeaseFound found => ReadLease.WriteResponseAsync(call, found),
            Result.LeasesListed listed => ReadLeases.WriteResponseAsync(call, listed),
            Result.MembersListed listed => ChangeMembers.WriteResponseAsync(call, listed),
            Result.LeaderReported led => LeadershipResponse.WriteResponseAsync(call, led),
            Result.VersionsFound found => VersionResponses.WriteResponseAsync(call, found),
            Result.ConflictsListed listed => ConflictList.WriteResponseAsync(call, listed),
            // A forwarding node of any release takes a refusal for "nothing was done", and a lost response for unknown.
            Result.NotLeader => call.MayBeApplied ? AbortAsync(call) : RejectForwardedAsync(call),
            Result.Redirect redirect => RedirectAsync(call, redirect.Leader),
            Result.Abandoned => AbortAsync(call),
            _ => RespondByFeatureAsync(call, result),
        };

    /// <summary>Offers a result that the core does not know to the features, which define further kinds.</summary>
    private static ValueTask RespondByFeatureAsync(Call call, Result result)
    {
        foreach (var feature in call.Api.Features)
        {
            if (feature.TryRespond(call, result) is { } response)
            {
                return new ValueTask(response);
            }
        }

        throw Expect.Unhandled(result);
    }

    /// <summary>Rejects a forwarded request. The header tells the forwarding node to find the leader again.</summary>
    private static ValueTask RejectForwardedAsync(Call call)
    {
        var responded = call.RejectAsync(
            new Problem(ProblemCode.NoLeader, $"{call.Api.Options.Node} is not the leader") { Retryable = true }
        );
        Forwarder.MarkAsRefused(call.Response);
        return responded;
    }

    private static ValueTask RedirectAsync(Call call, Member leader)
    {
        call.SetHeaders(StatusCodes.Status307TemporaryRedirect, call.Api.Store.Applied.Revision);
        var target = call.RedirectTarget;
        // A client normalizes the URL that it follows, so a key such as a/../b would address another row unless it is
        // escaped.
        if (
            PercentEncoding.Decode(call.KeyText) is { } key
            && Encoding.UTF8.GetString(key).Split('/').Any(MayBeNormalized)
        )
        {
            // The key is the end of the path. Replace it with its fully escaped form, and keep the query after it.
            var end = call.Target.Path.Length;
            target = target[..(end - call.KeyText.Length)] + PercentEncoding.EncodeSegment(key) + target[end..];
        }

        call.Response.Headers.Location = Addresses.Format(leader.Url) + target;
        call.Response.ContentLength = 0;
        return default;
    }

    private static bool MayBeNormalized(string segment) =>
        segment is "." or ".." || segment.Contains('\\', StringComparison.Ordinal);

    private static ValueTask AbortAsync(Call call)
    {
        call.Abort();
        return default;
    }

    private static ValueTask OkAsync(Call call, long revision, string members)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync($"{{\"revision\":{revision},{members}}}");
    }

    private static ValueTask WriteResponseAsync(Call call, Result.Inserted created)
    {
        RowResponses.SetWritten(call, created.Revision, created.Version);

        // The key was generated, as a UUID or a number, so it needs no escaping in the URL or in JSON.
        call.Response.Headers.Location = $"/v1/tables/{created.Table}/rows/{created.Key}";
        return call.EndJsonAsync(
            $"{{\"revision\":{created.Revision},\"version\":{created.Version},"
                + $"\"key\":\"{created.Key}\"{RowResponses.LeaseJsonMember(created.Lease)}}}"
        );
    }

    private static ValueTask WriteResponseAsync(Call call, Result.LeaseGranted lease)
    {
        call.SetHeaders(StatusCodes.Status201Created, lease.Revision);
        call.Response.Headers.Location = $"{LeasePath.Root}{lease.Id}";
        return call.EndJsonAsync(
            $"{{{ExactJson.OfId("id", lease.Id)},\"ttl\":\"{LeasePath.FormatTtl(lease.TtlMs)}\","
                + $"\"revision\":{lease.Revision}}}"
        );
    }

    private static ValueTask WriteResponseAsync(Call call, Result.LockHeld held)
    {
        call.SetHeaders(StatusCodes.Status200OK, held.Revision);
        var body = new LockHeldBody(
            held.Name,
            held.Owner,
            held.Holding.Fence,
            held.Holding.Lease,
            Duration.Format(held.Ttl),
            Instant.Format(held.Holding.SinceMicros),
            held.Revision
        );
        return call.EndJsonAsync(body, ResponseJson.Default.LockHeldBody);
    }

    private static ValueTask WriteResponseAsync(Call call, Result.TokenCreated created)
    {
        RowResponses.SetWritten(call, created.Revision, created.Version);
        // The response may contain the token's secret, which no cache may keep.
        CacheHeaders.ForbidStoring(call.Response);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", created.Name);
            created.Row.WriteMembers(json);
            json.WriteNumber("revision", created.Revision);
            if (created.Token is not null)
            {
                json.WriteString("token", created.Token);
            }
        });
    }

    /// <summary>The write is only on the leader's disk, which the status 202 and a header report.</summary>
    private static ValueTask WriteResponseAsync(Call call, Result.Accepted accepted)
    {
        call.SetHeaders(StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers["Preference-Applied"] = "respond-async";
        call.Response.Headers[HeaderNames.Durability] = "leader";
        return call.EndJsonAsync($"{{\"accepted\":true,\"index\":{accepted.Index},\"term\":{accepted.Term}}}");
    }
}
