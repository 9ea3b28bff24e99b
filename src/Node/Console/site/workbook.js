// Rows as a workbook, whose cells have types, so that a spreadsheet converts no text. WorkbookExport.cs has the same
// rules for `raftctl export`, and gives the reasons.

import { refusal } from './api.js';
import { unescaped } from './json.js';
import { LARGEST, zip } from './zip.js';

const [MOST_ROWS, LONGEST_CELL, MOST_DIGITS] = [1_048_575, 32_767, 15];

/** Positions in the list of styles. */
const [GENERAL, TEXT, INTEGER] = [0, 1, 2];

const SCHEMAS = 'http://schemas.openxmlformats.org';
const MAIN = `xmlns="${SCHEMAS}/spreadsheetml/2006/main"`;
const RELATIONS = `${SCHEMAS}/officeDocument/2006/relationships`;
const TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml';

const xml = (...parts) => new Blob(['<?xml version="1.0" encoding="UTF-8"?>', ...parts]);

const relations = targets =>
  xml(
    `<Relationships xmlns="${SCHEMAS}/package/2006/relationships">`,
    ...Object.entries(targets).map(
      ([kind, target]) => `<Relationship Id="${kind}" Type="${RELATIONS}/${kind}" Target="${target}"/>`,
    ),
    '</Relationships>',
  );

/** The files of a workbook, apart from its sheet. */
const FRAME = {
  '[Content_Types].xml': xml(
    `<Types xmlns="${SCHEMAS}/package/2006/content-types">`,
    '<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>',
    `<Override PartName="/xl/workbook.xml" ContentType="${TYPE}.sheet.main+xml"/>`,
    `<Override PartName="/xl/styles.xml" ContentType="${TYPE}.styles+xml"/>`,
    `<Override PartName="/xl/worksheets/sheet1.xml" ContentType="${TYPE}.worksheet+xml"/></Types>`,
  ),
  '_rels/.rels': relations({ officeDocument: 'xl/workbook.xml' }),
  'xl/_rels/workbook.xml.rels': relations({ worksheet: 'worksheets/sheet1.xml', styles: 'styles.xml' }),
  'xl/workbook.xml': xml(
    `<workbook ${MAIN} xmlns:r="${RELATIONS}">`,
    '<sheets><sheet name="rows" sheetId="1" r:id="worksheet"/></sheets></workbook>',
  ),
  'xl/styles.xml': xml(
    `<styleSheet ${MAIN}><fonts><font><sz val="11"/><name val="Calibri"/></font></fonts>`,
    '<fills><fill><patternFill patternType="none"/></fill></fills><borders><border/></borders>',
    '<cellStyleXfs><xf/></cellStyleXfs><cellXfs>',
    ...[0, 49, 1].map(id => `<xf numFmtId="${id}" xfId="0" applyNumberFormat="1"/>`),
    '</cellXfs></styleSheet>',
  ),
};

const tooLarge = what => refusal('Too large', `a workbook can’t hold ${what}; narrow the search, or export CSV`);

/** A, B, … Z, AA, and so on. */
const lettersOf = at => (at < 26 ? '' : lettersOf(Math.floor(at / 26) - 1)) + String.fromCharCode(65 + (at % 26));

const textOf = node => node.string ?? unescaped(node.text);

const escaped = text =>
  text
    .replace(
      /[\0-\x08\x0b-\x1f\ufffe\uffff]|_(?=x[0-9A-Fa-f]{4})/g,
      letter => `_x${letter.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}_`,
    )
    .replace(/[&<>]/g, sign => `&#${sign.charCodeAt(0)};`);

/** Whether a spreadsheet keeps this JSON number as it is. */
function isExact(json) {
  const digits = json.replace(/e.*|[-.]/gi, '').replace(/^0+|0+$/g, '');
  return digits === '' || (digits.length <= MOST_DIGITS && Math.abs(json) >= 1e-307 && Math.abs(json) < 1e308);
}

function cellOf(node, address) {
  if (node === undefined || node.type === 'null') {
    return '';
  }
  if (node.type === 'boolean') {
    return `<c r="${address}" t="b"><v>${node.text === 'true' ? 1 : 0}</v></c>`;
  }
  if (node.type === 'number' && isExact(node.text)) {
    const value = Number(node.text);
    const isLong = Number.isInteger(value) && Math.abs(value) >= 1e11 && Math.abs(value) < 1e20;
    return `<c r="${address}" s="${isLong ? INTEGER : GENERAL}"><v>${value}</v></c>`;
  }
  const text = `<t xml:space="preserve">${escaped(textOf(node))}</t>`;
  return `<c r="${address}" s="${TEXT}" t="inlineStr"><is>${text}</is></c>`;
}

const rowOf = (nodes, number) =>
  `<row r="${number}">${nodes.map((node, at) => cellOf(node, lettersOf(at) + number)).join('')}</row>`;

/** A format of export.js. */
export const workbook = {
  extension: 'xlsx',
  header(columns) {
    const names = columns.map(({ name }) => ({ string: name }));
    const widths = '<sheetFormatPr defaultColWidth="18" defaultRowHeight="15"/>';
    return `<worksheet ${MAIN}>${widths}<sheetData>${rowOf(names, 1)}`;
  },
  line(columns, key, nodes, number) {
    const long = nodes.findIndex(node => node?.text.length > LONGEST_CELL && textOf(node).length > LONGEST_CELL);
    if (long >= 0) {
      throw tooLarge(`the column ${columns[long + 1].name} of the row ${key}, which has more than 32,767 characters`);
    }
    if (number > MOST_ROWS) {
      throw tooLarge('more than 1,048,575 rows');
    }
    return rowOf([{ string: key }, ...nodes], number + 1);
  },
  file(parts) {
    const sheet = xml(...parts, '</sheetData></worksheet>');
    if (sheet.size > LARGEST) {
      throw tooLarge('more than 4 GiB');
    }
    return zip({ ...FRAME, 'xl/worksheets/sheet1.xml': sheet }, `${TYPE}.sheet`);
  },
};
