using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Lists and changes the cluster's members. Every call goes to the leader, and throws the same exceptions as other
/// calls of <see cref="RaftClusterClient"/>. A rejected change throws <see cref="RaftClusterException"/> with a code
/// such as <c>would-lose-quorum</c>. A change that is blocked by another change is retried.
/// </summary>
public sealed class ClusterMembers
{
    private const string Root = "/v1/members";

    private readonly Dispatcher _dispatcher;

    internal ClusterMembers(Dispatcher dispatcher) => _dispatcher = dispatcher;

    /// <summary>Lists the members, as the leader sees them.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> ListAsync(CancellationToken cancellation = default) =>
        SendAsync(new Call(HttpMethod.Get, Root) { PrefersLeader = true }, cancellation);

    /// <summary>
    /// Adds a member, which begins as a learner. Adding it again with the same addresses changes nothing.
    /// </summary>
    /// <param name="member">The new member.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> AddAsync(NewMember member, CancellationToken cancellation = default) =>
        SendAsync(
            Change(HttpMethod.Post, Root, JsonSerializer.SerializeToUtf8Bytes(member, ClientJson.Default.NewMember)),
            cancellation
        );

    /// <summary>Changes a member's addresses, its role, its priority, or how it is promoted.</summary>
    /// <param name="id">The member.</param>
    /// <param name="change">The properties to change.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> AlterAsync(string id, MemberChange change, CancellationToken cancellation = default) =>
        SendAsync(
            Change(
                HttpMethod.Patch,
                Target(id),
                JsonSerializer.SerializeToUtf8Bytes(change, ClientJson.Default.MemberChange)
            ),
            cancellation
        );

    /// <summary>
    /// Removes a member. The node stops itself when it learns of its removal. The call waits while the member's rows of
    /// leaderless tables move to others. If it times out meanwhile, they keep moving, and the outcome is unknown.
    /// </summary>
    /// <param name="id">The member.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> RemoveAsync(string id, CancellationToken cancellation = default) =>
        SendAsync(Change(HttpMethod.Delete, Target(id), body: []), cancellation);

    /// <summary>
    /// Removes a member that is permanently lost. Rows of leaderless tables that only this member has are lost. A
    /// member that responds is removed as by <see cref="RemoveAsync"/>.
    /// </summary>
    /// <param name="id">The member.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> RemoveDeadAsync(string id, CancellationToken cancellation = default) =>
        SendAsync(Change(HttpMethod.Delete, $"{Target(id)}?dead=true", body: []), cancellation);

    /// <summary>
    /// Raises the cluster's state version to the newest, after which a downgrade is no longer possible. It is rejected
    /// with <c>not-supported</c> while a voter is down, or a member has not been upgraded.
    /// </summary>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<MembershipInfo> FinishUpgradeAsync(CancellationToken cancellation = default) =>
        SendAsync(Change(HttpMethod.Post, "/v1/cluster/upgrade", body: []), cancellation);

    private static string Target(string id)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(id);
        return $"{Root}/{Uri.EscapeDataString(id)}";
    }

    private static Call Change(HttpMethod method, string target, byte[] body) =>
        new(method, target)
        {
            Body = body,
            // Without it, a node of 0.8.0 lets the new member's --promote overrule "promote":"auto".
            Headers = [("User-Agent", "RaftCluster.Client")],
            ContentType = body.Length > 0 ? "application/json" : null,
            PrefersLeader = true,
        };

    private async Task<MembershipInfo> SendAsync(Call call, CancellationToken cancellation)
    {
        var response = await _dispatcher.SendAsync(call, cancellation);
        // The dispatcher returns a 404 instead of throwing, because a missing row is a valid result. A missing member
        // is an error.
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null);
        }

        var listed = Requests.Body(response, ClientJson.Default.MembershipInfo, expected: "a list of the members");
        _dispatcher.Selector.LearnMembers(response, listed.Members.Select(static member => (member.Id, member.Url)));
        return listed;
    }
}
