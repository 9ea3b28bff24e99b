using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A put whose client specified no real media type: <c>curl -d</c> labels every body as a form. An existing row keeps
/// its type.
/// </summary>
/// <param name="put">Creates the put with a given type.</param>
internal sealed class UntypedPut(string table, byte[] key, Func<string, Write> put) : Write
{
    /// <summary>The media type that curl sends by default.</summary>
    public const string Form = "application/x-www-form-urlencoded";

    /// <summary>
    /// The put to which all calls are delegated. <see cref="Prepare"/> replaces it once the row's type is known.
    /// </summary>
    private Write _put = put(Form);

    public override bool PutsOnLease => _put.PutsOnLease;

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) => _put.Authorize(request, caller);

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        _put = put(rows.Get(table, key, rows.Position.Revision)?.ContentType ?? Form);
        return _put.Prepare(request);
    }

    public override Result Conclude(RequestContext request, Outcome outcome) => _put.Conclude(request, outcome);

    public override string? FieldOf(Outcome.Failed failed) => _put.FieldOf(failed);
}
