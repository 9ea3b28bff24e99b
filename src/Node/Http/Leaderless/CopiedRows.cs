using RaftCluster.Node.Api;
using RaftCluster.Node.Leaderless;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary><c>GET</c> of the rows of a table without a leader, page by page; <c>POST</c> of a new one.</summary>
internal static class CopiedRows
{
    /// <summary>Lists rows.</summary>
    public static ValueTask GetAsync(Call call, Table table) => CopyTerms.OfRead(call, table, out var terms) is { } wrong ? call.RefuseAsync(wrong)
        : RangeParameters.Read(in call.Query, table.Name, call.Api.History, out var query) is { } problem ? call.RefuseAsync(problem)
        : ListAsync(call, table, query, terms);

    /// <summary>Lists the rows of a query that is read already.</summary>
    public static async ValueTask ListAsync(Call call, Table table, RangeQuery query, RowTerms terms)
    {
        RowFilter? filter = null;
        var problem = (query.Revision is null ? null : CopiedRow.NoHistory())
            ?? (DeleteRange.Conditions(call.Terms) is { } header
                ? Problem.Malformed(header, $"{header} is about one row; a range has no entity tag")
                : null)
            ?? Bind(query, table, out filter);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        var pages = call.Api.Leaderless!.Pages;
        var (page, refusal) = await pages.ReadAsync(table, query.Rest, query.Descending, terms, deadline.Token);
        if (refusal is not null)
        {
            await call.RefuseAsync(CopyRefusals.Of(refusal));
            return;
        }

        var revision = call.Api.Store.Applied.Revision;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        var (shape, count, left, last) = (new RowShape(table.Definition), 0L, query.Limit ?? long.MaxValue, (byte[]?)null);
        var lines = call.Request.Headers.Accept.ToString().Contains("application/x-ndjson", StringComparison.OrdinalIgnoreCase);
        call.Response.ContentType = lines ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            return;
        }

        using var output = query.CountOnly ? null : new RangeWriter(call.Response.BodyWriter, lines, query.KeysOnly, new RowForm(table));
        output?.Begin(revision);
        string? next = null;
        while (next is null)
        {
            foreach (var (key, row) in page!.Rows)
            {
                if (filter is not null && !filter.Accepts(shape.Apply(row.Value)))
                {
                    continue;
                }

                if (left-- == 0)
                {
                    next = new PageToken(revision, query.Hash, last).ToString();
                    break;
                }

                count++;
                last = key;
                output?.Write(new Row(key, row.Value, SystemTables.ContentType, row.Revision, row.Created, row.Version));
            }

            if (next is not null || page.Rest is not { } rest)
            {
                break;
            }

            output?.Flush();
            if (output is not null && (await call.Response.BodyWriter.FlushAsync(call.Aborted)).IsCompleted)
            {
                return;
            }

            using var more = Deadline.Start(call.Terms.Wait, call.Api.Time);
            (page, refusal) = await pages.ReadAsync(table, rest, query.Descending, terms, more.Token);
            if (refusal is not null)
            {
                // What is out can't be taken back.
                call.Abort();
                return;
            }
        }

        if (output is null)
        {
            await call.EndJsonAsync($"{{\"revision\":{revision},\"count\":{count}}}");
            return;
        }

        output.End(next);
    }

    /// <summary>Makes a row and its key: the body is its value.</summary>
    public static ValueTask PostAsync(Call call, Table table) =>
        CopiedRow.PutAsync(call, table, System.Text.Encoding.ASCII.GetBytes(Guid.CreateVersion7(call.Api.Time.GetUtcNow()).ToString()), isNew: true);

    /// <summary>Refuses to remove a range.</summary>
    public static ValueTask DeleteAsync(Call call, Table table) => call.RefuseAsync(Problem.Malformed(
        "method",
        $"a range is removed at one moment, which needs a table with a leader; in {table.Name} remove the rows one by one, or drop the table and make it anew"));

    private static Problem? Bind(RangeQuery query, Table table, out RowFilter? filter)
    {
        filter = null;
        return query.Filters.IsEmpty ? null
            : RowFilter.Bind(query.Filters, table.Definition, out filter) is { } fault ? Problem.Malformed("where", $"where: {fault.Place} {fault.Detail}")
            : null;
    }
}
