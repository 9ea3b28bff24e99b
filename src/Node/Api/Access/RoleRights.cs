using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Adds what a token's roles permit to the token's own rights. Roles come from etcd's API, and each permits reading or
/// writing some key ranges of the table <c>kv</c>. A scope is a table or a key range to which a caller is limited.
/// </summary>
internal static class RoleRights
{
    /// <summary>
    /// Builds the caller for a token with roles. The result covers the rows that it may both read and write. Its
    /// <see cref="Caller.Reader"/> and <see cref="Caller.Writer"/> cover the rows that it may read, and those that it
    /// may write. For example, with roles that read <c>a/</c> and write <c>a/b/</c>, the reader covers <c>a/</c>, and
    /// the writer and the result cover <c>a/b/</c>. If no row allows both, the result is the reader.
    /// </summary>
    /// <param name="permissions">The permissions of all its roles.</param>
    public static Caller Join(Caller token, IReadOnlyList<KeyPermission> permissions)
    {
        // Roles add nothing to a token that may already write everything, and don't apply to a site's token.
        if (token is { Right: Right.Admin or Right.Site or Right.Replica } or { Right: Right.Write, IsLimited: false })
        {
            return token;
        }

        // Rights are ordered, and each includes the lesser ones. token.On lists the scopes that the token is limited
        // to. It is empty for a token that may read everything, so that case needs a flag.
        var readsAll = token is { Right: Right.Read, IsLimited: false };
        var readable = Union(token.Right >= Right.Read ? token.On : [], permissions.Where(static one => one.Reads));
        var writable = Union(token.Right >= Right.Write ? token.On : [], permissions.Where(static one => one.Writes));
        var both = readsAll ? writable : Intersect(readable, writable);

        // Each of the three callers starts from one that may only monitor, and has access to no rows.
        var withoutRows = token.LimitedTo(Right.Monitor, []) with
        {
            WithoutRoles = token,
        };
        var limitedReader = readable.IsEmpty ? withoutRows : withoutRows.LimitedTo(Right.Read, readable);
        var reader = readsAll ? token with { WithoutRoles = token } : limitedReader;
        var writer = writable.IsEmpty ? withoutRows : withoutRows.LimitedTo(Right.Write, writable);
        var readWriter = both.IsEmpty ? reader : withoutRows.LimitedTo(Right.Write, both);
        return readWriter with { Reader = reader, Writer = writer };
    }

    /// <summary>
    /// Joins ranges of <c>kv</c> that overlap or touch, so that one scope covers what several permit together. Roles
    /// apply only to <c>kv</c>, so the scopes of other tables stay as they are.
    /// </summary>
    private static ImmutableArray<Scope> Union(ImmutableArray<Scope> scopes, IEnumerable<KeyPermission> permissions)
    {
        List<KeyRange> ranges =
        [
            .. scopes.Where(static scope => scope.Table == TableNames.KeyValue).Select(static scope => scope.Keys),
            .. permissions.Select(static permission => permission.Keys),
        ];
        ranges.Sort(static (left, right) => left.Start.Span.SequenceCompareTo(right.Start.Span));
        var united = new List<KeyRange>();
        foreach (var range in ranges)
        {
            // Start a new range at a gap, and otherwise extend the last one. An empty end means no upper bound.
            if (
                united is not [.., var last]
                || (!last.End.IsEmpty && last.End.Span.SequenceCompareTo(range.Start.Span) < 0)
            )
            {
                united.Add(range);
            }
            else if (EndsBefore(last, range))
            {
                united[^1] = last with { End = range.End };
            }
        }

        return
        [
            .. scopes.Where(static scope => scope.Table != TableNames.KeyValue),
            .. united.Select(static range => Scope.Of(TableNames.KeyValue, range)),
        ];
    }

    private static ImmutableArray<Scope> Intersect(ImmutableArray<Scope> readable, ImmutableArray<Scope> writable)
    {
        var both = ImmutableArray.CreateBuilder<Scope>();
        foreach (var write in writable)
        {
            foreach (var read in readable.Where(read => read.Table == write.Table))
            {
                var start =
                    read.Keys.Start.Span.SequenceCompareTo(write.Keys.Start.Span) > 0
                        ? read.Keys.Start
                        : write.Keys.Start;
                var end = EndsBefore(read.Keys, write.Keys) ? read.Keys.End : write.Keys.End;
                if (end.IsEmpty || start.Span.SequenceCompareTo(end.Span) < 0)
                {
                    both.Add(Scope.Of(write.Table, new KeyRange(start, end)));
                }
            }
        }

        return both.ToImmutable();
    }

    private static bool EndsBefore(KeyRange range, KeyRange other) =>
        !range.End.IsEmpty && (other.End.IsEmpty || range.End.Span.SequenceCompareTo(other.End.Span) < 0);
}
