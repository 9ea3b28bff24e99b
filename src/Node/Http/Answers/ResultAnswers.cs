using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.Batches;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Http.Leaderless;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Http.Locks;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// Translates each <see cref="Result"/> of the protocol-independent handlers into an HTTP status, headers and body.
/// </summary>
internal static class ResultAnswers
{
    /// <summary>Writes the response for a result.</summary>
    public static ValueTask ShowAsync(Call call, Result result) => result switch
    {
        Result.Written written => RowAnswers.WrittenAsync(call, written.Revision, written.Version, written.Lease, written.WasThere),
        Result.Transacted transacted => Transact.ShowAsync(call, transacted, view: null),
        Result.AnsweredElsewhere => default,
        Result.Deleted deleted => RowAnswers.DeletedAsync(call, deleted.Revision),
        Result.Refused refused => call.RefuseAsync(refused.Problem),
        Result.Accepted accepted => ShowAsync(call, accepted),
        Result.Inserted inserted => ShowAsync(call, inserted),
        Result.RangeDeleted deleted => RowAnswers.DeletedAsync(call, deleted.Revision, deleted.Count),
        Result.Dropped dropped => OkAsync(call, dropped.Revision, $"\"deleted\":true,\"rows\":{dropped.Rows}"),
        Result.LeaseGranted granted => ShowAsync(call, granted),
        Result.LockHeld held => ShowAsync(call, held),
        Result.LockReleased released => OkAsync(call, released.Revision, "\"released\":true"),
        Result.Compacted compacted => CompactHistory.ShowAsync(call, compacted),
        Result.TokenMade made => ShowAsync(call, made),
        Result.Batched batched => PostBatch.ShowAsync(call, batched),
        Result.TableDefined defined => WriteTable.ShowAsync(call, defined),
        Result.TableFound found => ReadTable.ShowAsync(call, found),
        Result.TablesListed listed => ReadTables.ShowAsync(call, listed),
        Result.TokenFound found => ReadTokens.ShowAsync(call, found),
        Result.TokensListed listed => ReadTokens.ShowAsync(call, listed),
        Result.LockFound found => ReadLock.ShowAsync(call, found),
        Result.LocksListed listed => ReadLocks.ShowAsync(call, listed),
        Result.LeaseKept kept => KeepLease.ShowAsync(call, kept),
        Result.LeaseFound found => ReadLease.ShowAsync(call, found),
        Result.LeasesListed listed => ReadLeases.ShowAsync(call, listed),
        Result.MembersListed listed => ChangeMembers.ShowMembersAsync(call, listed),
        Result.Led led => LeadershipAnswer.ShowAsync(call, led),
        Result.BackupReady ready => SendBackup.ShowAsync(call, ready),
        Result.SitePageRead read => SiteFeed.ShowAsync(call, read),
        Result.SitesListed listed => SiteList.ShowAsync(call, listed),
        Result.VersionsFound found => VersionAnswers.ShowAsync(call, found),
        Result.ConflictsListed listed => ConflictList.ShowAsync(call, listed),
        Result.CopyFound found => CopiedRow.ShowAsync(call, found),
        Result.CopyWritten written => CopiedRow.ShowAsync(call, written),
        Result.CopyRemoved removed => CopiedRow.ShowAsync(call, removed),
        Result.CopyRange range => CopiedRows.ShowAsync(call, range),
        Result.CopiesListed listed => TableCopies.ShowAsync(call, listed),
        Result.CopiesCompared compared => TableCopies.ShowAsync(call, compared),
        Result.PlacementFound found => TablePlacement.ShowAsync(call, found),
        Result.HoldersFound found => TablePlacement.ShowAsync(call, found),
        Result.MovesPaused moves => TablePlacement.ShowAsync(call, moves),
        Result.RowsLoaded loaded => TablePlacement.ShowAsync(call, loaded),
        Result.NotLeader => RefuseForwardedAsync(call),
        Result.Redirect redirect => RedirectAsync(call, redirect.Leader),
        Result.Abandoned => AbortAsync(call),
        _ => RespondByFeatureAsync(call, result),
    };

    private static ValueTask RespondByFeatureAsync(Call call, Result result)
    {
        foreach (var feature in call.Api.Features)
        {
            if (feature.TryRespond(call, result) is { } response)
            {
                return response;
            }
        }

        throw new InvariantException($"no answer for {result}");
    }

    /// <summary>Rejects a forwarded request. The header tells the forwarding node to find the leader again.</summary>
    private static ValueTask RefuseForwardedAsync(Call call)
    {
        var answered = call.RefuseAsync(
            new Problem(ProblemCode.NoLeader, $"{call.Api.Options.Node} does not lead") { Retryable = true });
        call.Response.Headers[HeaderNames.ForwardRefused] = "true";
        return answered;
    }

    private static ValueTask RedirectAsync(Call call, Member leader)
    {
        call.SetHeaders(StatusCodes.Status307TemporaryRedirect, call.Api.Store.Applied.Revision);
        var target = call.RawTarget;
        // A client normalizes the URL that it follows, so a key such as a/../b would address another row unless it is
        // escaped.
        if (PercentEncoding.Decode(call.KeyText) is { } key && Encoding.UTF8.GetString(key).Split('/').Any(MayBeFolded))
        {
            var end = call.Target.Path.Length;
            target = target[..(end - call.KeyText.Length)] + PercentEncoding.EncodeSegment(key) + target[end..];
        }

        call.Response.Headers.Location = Addresses.Show(leader.Url) + target;
        call.Response.ContentLength = 0;
        return default;
    }

    private static bool MayBeFolded(string segment) =>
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

    private static ValueTask ShowAsync(Call call, Result.Inserted made)
    {
        // Nothing in such a key needs an escape.
        RowAnswers.SetWritten(call, made.Revision, made.Version);
        call.Response.Headers.Location = $"/v1/tables/{made.Table}/rows/{made.Key}";
        return call.EndJsonAsync($"{{\"revision\":{made.Revision},\"version\":{made.Version},\"key\":\"{made.Key}\"{RowAnswers.Lease(made.Lease)}}}");
    }

    private static ValueTask ShowAsync(Call call, Result.LeaseGranted lease)
    {
        call.SetHeaders(StatusCodes.Status201Created, lease.Revision);
        call.Response.Headers.Location = $"{LeasePath.Root}{lease.Id}";
        return call.EndJsonAsync($"{{{ExactJson.OfId("id", lease.Id)},\"ttl\":\"{LeasePath.Show(lease.TtlMs)}\",\"revision\":{lease.Revision}}}");
    }

    private static ValueTask ShowAsync(Call call, Result.LockHeld held)
    {
        call.SetHeaders(StatusCodes.Status200OK, held.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", held.Name);
            json.WriteString("owner", held.Owner);
            json.WriteNumber("fence", held.Holding.Fence);
            json.WriteNumber("lease", held.Holding.Lease);
            json.WriteString("ttl", Duration.Format(held.Ttl));
            json.WriteString("since", Instant.Show(held.Holding.SinceMicros));
            json.WriteNumber("revision", held.Revision);
        });
    }

    private static ValueTask ShowAsync(Call call, Result.TokenMade made)
    {
        RowAnswers.SetWritten(call, made.Revision, made.Version);
        call.Response.Headers.CacheControl = "no-store";
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", made.Name);
            made.Row.WriteMembers(json);
            json.WriteNumber("revision", made.Revision);
            if (made.Token is not null)
            {
                json.WriteString("token", made.Token);
            }
        });
    }

    /// <summary>The write is only on the leader's disk, which the status 202 and a header report.</summary>
    private static ValueTask ShowAsync(Call call, Result.Accepted accepted)
    {
        call.SetHeaders(StatusCodes.Status202Accepted, call.Api.Store.Applied.Revision);
        call.Response.Headers["Preference-Applied"] = "respond-async";
        call.Response.Headers[HeaderNames.Durability] = "leader";
        return call.EndJsonAsync($"{{\"accepted\":true,\"index\":{accepted.Index},\"term\":{accepted.Term}}}");
    }
}
