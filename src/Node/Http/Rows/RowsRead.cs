using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// A read that writes rows from a view (a snapshot of the store) straight into the HTTP response, without building a
/// <see cref="Result"/>.
/// </summary>
internal abstract class RowsRead : GatedRead
{
    public sealed override ValueTask RespondAsync(RequestContext request, IRowReader view) =>
        WriteResponseAsync((Call)request, request.Node.Leases.Overdue.HideIn(view));

    /// <summary>Writes the response, and disposes the view. The view is as fresh as the request requires.</summary>
    public abstract ValueTask WriteResponseAsync(Call call, IRowReader view);

    /// <summary>Reads the parameter <c>rev</c>; the revision is null without it. Returns the error, or null.</summary>
    public static Problem? ReadRevision(in QueryParameters query, out long? revision)
    {
        revision = null;
        if (query.Take("rev") is not { } text)
        {
            return null;
        }

        var number = Numbers.Read(text, min: 1, max: long.MaxValue);
        revision = number;
        return number is null ? Problem.Malformed("rev", "rev must be a revision, which is a positive integer") : null;
    }
}
