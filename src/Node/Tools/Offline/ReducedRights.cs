using RaftCluster.Node.Api;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>Computes what two versions of a token or a role both allow, for <see cref="RestoredAccess"/>.</summary>
internal static class ReducedRights
{
    /// <summary>
    /// What a change leaves of a restored token. It replaces only the secret of the version before it.
    /// </summary>
    /// <param name="mayBeUser">Whether etcd's clients have used the cluster, so that it may have users.</param>
    public static Reduction OfToken(byte[] restored, byte[] before, byte[] changed, bool mayBeUser)
    {
        var (own, later) = (TokenRow.Read(restored), TokenRow.Read(changed));
        var hasOtherSecret = own.Hash.SequenceEqual(TokenRow.Read(before).Hash) && !own.Hash.SequenceEqual(later.Hash);

        // A long password has no salt, so a user with only a built-in role looks like a token for all rows.
        var isUser =
            (own.Password ?? later.Password) is not null
            || own.IsRoleImplicit
            || !own.Roles.IsEmpty
            || (mayBeUser && own.On.IsEmpty && !Rights.IsForNodes(own.Right));
        if (hasOtherSecret && !isUser)
        {
            return Reduction.Removal("its secret was replaced");
        }

        var scopes = Reduction.CommonScopes<Scope>([.. own.On], [.. later.On], (wide, narrow) => wide.Covers(narrow));
        if (
            (Rights.IsForNodes(own.Right) || Rights.IsForNodes(later.Right))
            && (own.Right != later.Right || scopes is null)
        )
        {
            return Reduction.Removal("it was given other rights");
        }

        var right = scopes is null ? Right.Monitor : (Right)Math.Min((byte)own.Right, (byte)later.Right);
        var left = own with
        {
            Right = right,
            On = scopes is null ? own.On : [.. scopes.DistinctBy(scope => scope.ToString())],
            Roles = own.Roles.RemoveAll(role => !later.Roles.Contains(role)),
            Expires = Lower(own.Expires, later.Expires),
            Without = own.Without | later.Without,
            IsRoleImplicit = right == Right.Monitor && (own.IsRoleImplicit || later.IsRoleImplicit),
            Limits = new CallerLimits(
                Lower(own.Limits.Requests, later.Limits.Requests),
                Lower(own.Limits.WriteBytes, later.Limits.WriteBytes),
                Lower(own.Limits.ReadBytes, later.Limits.ReadBytes),
                Lower(own.Limits.Open, later.Limits.Open)
            ),

            // A user keeps its roles, but gets a password that nobody knows: either of the two may be an attacker's.
            Hash = hasOtherSecret ? [.. TokenRow.HashOf(TokenRow.NewSecret())] : own.Hash,
        };
        var reasons = Reduction.Where(
            (
                hasOtherSecret,
                "its password or secret was replaced, and neither works: set one with 'etcdctl user passwd' or "
                    + "'raftctl token create'"
            ),
            (left.Right != own.Right || left.IsRoleImplicit != own.IsRoleImplicit, "it has a lower role"),
            (!left.On.Select(TextOf).SequenceEqual(own.On.Select(TextOf).Distinct()), "it has fewer rows"),
            (
                left.Roles.Length < own.Roles.Length,
                $"it lost the role {string.Join(", ", own.Roles.Except(left.Roles).Select(role => role.Name))}"
            ),
            (left.Expires != own.Expires, "it expires earlier"),
            (left.Without != own.Without, "it may use fewer parts of the API"),
            (left.Limits != own.Limits, "it has lower limits")
        );
        return new Reduction(left.ToJson(), reasons);

        static string TextOf(Scope scope) => scope.ToString();
    }

    public static bool HaveSameSecret(ReadOnlyMemory<byte> token, ReadOnlyMemory<byte> other) =>
        TokenRow.Read(token).Hash.SequenceEqual(TokenRow.Read(other).Hash);

    public static byte[] WithSecretOf(byte[] restored, byte[] token) =>
        (TokenRow.Read(token) with { Hash = TokenRow.Read(restored).Hash }).ToJson();

    /// <summary>Whether a token had expired by a time, and the restored one has another secret.</summary>
    public static bool HasExpiredAndIsReplaced(byte[] token, DateTimeOffset time, byte[] restored) =>
        TokenRow.Read(token) is var old && old.Expires <= time && !old.Hash.SequenceEqual(TokenRow.Read(restored).Hash);

    public static Reduction OfRole(byte[] restored, byte[] changed)
    {
        var (own, later) = (RoleRow.Read(restored).Permissions, RoleRow.Read(changed).Permissions);

        // A role may have thousands of permissions, of which a change leaves all but one as they are.
        var unchanged = later.Select(one => (KeysOf(one), one.Reads, one.Writes)).ToHashSet();
        var lost = own.Where(one => !unchanged.Contains((KeysOf(one), one.Reads, one.Writes)))
            .Where(one => !later.Any(wide => Common(one, wide) == one))
            .ToList();
        var left = own.Except(lost)
            .Concat(lost.SelectMany(one => later.Select(other => Common(one, other)).OfType<KeyPermission>()))
            .GroupBy(KeysOf)
            .Select(same =>
                same.First() with
                {
                    Reads = same.Any(one => one.Reads),
                    Writes = same.Any(one => one.Writes),
                }
            )
            .OrderBy(one => Convert.ToHexString(one.Key), StringComparer.Ordinal);
        return new Reduction(
            new RoleRow([.. left]).ToJson(),
            Reduction.Where((lost.Count > 0, "it has fewer permissions"))
        );

        static (string, string?) KeysOf(KeyPermission one) =>
            (Convert.ToHexString(one.Key), one.End is null ? null : Convert.ToHexString(one.End));
    }

    public static T? Lower<T>(T? own, T? later)
        where T : struct => new[] { own, later }.Min();

    /// <summary>What both permit; null for nothing. It equals the first if the second covers that.</summary>
    private static KeyPermission? Common(KeyPermission own, KeyPermission later)
    {
        var (first, second) = (own.Keys, later.Keys);
        var startsLater = second.Start.Span.SequenceCompareTo(first.Start.Span) > 0;
        var endsEarlier =
            !second.End.IsEmpty && (first.End.IsEmpty || second.End.Span.SequenceCompareTo(first.End.Span) < 0);
        var keys = (startsLater, endsEarlier) switch
        {
            (false, false) => own,
            (true, true) => later,
            (true, false) => own with { Key = later.Key, End = first.End.ToArray() },
            (false, true) => own with { End = second.End.ToArray() },
        };
        var common = keys with { Reads = own.Reads && later.Reads, Writes = own.Writes && later.Writes };
        var hasKeys =
            common.Keys is var range && (range.End.IsEmpty || range.Start.Span.SequenceCompareTo(range.End.Span) < 0);
        return hasKeys && (common.Reads || common.Writes) ? common : null;
    }
}
