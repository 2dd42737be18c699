package locale_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"text/template/parse"
)

// operand is the static type of a value in a template, nil if it is unknown.
type operand struct {
	typ     types.Type
	literal *parse.StringNode
}

// templateWalker follows the Go types of webui's pages through their templates.
type templateWalker struct {
	pkg   *types.Package
	info  *types.Info
	text  types.Type // msg.Text
	trees map[string]*parse.Tree
	// unreached has the templates that were not walked, and so not checked.
	unreached map[string]bool
	// visit is called for each function call, and without a function for each printed value.
	visit func(place, function string, args []operand)
}

// walkPages walks each template with the data that the Go files pass to it.
func (w *templateWalker) walkPages(dir string, files []*ast.File) error {
	sets := make(map[types.Object]map[string]*parse.Tree)
	w.unreached = make(map[string]bool)
	var common map[string]*parse.Tree // any set has parts.html
	for _, init := range w.info.InitOrder {
		call, ok := init.Rhs.(*ast.CallExpr)
		if !ok || types.ExprString(call.Fun) != "parse" {
			continue
		}
		names, set := []string{"frame.html", "parts.html"}, make(map[string]*parse.Tree)
		for _, arg := range call.Args {
			names = append(names, constant.StringVal(w.info.Types[arg].Value))
		}
		for _, name := range names {
			source, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return err
			}
			tree, defined := &parse.Tree{Name: name, Mode: parse.SkipFuncCheck}, make(map[string]*parse.Tree)
			if _, err := tree.Parse(string(source), "", "", defined); err != nil {
				return err
			}
			for name, tree := range defined {
				if !parse.IsEmptyTree(tree.Root) { // an empty block does not replace a definition
					set[name] = tree
					w.unreached[tree.ParseName+": "+name] = true
				}
			}
		}
		sets[init.Lhs[0]], common = set, set
	}
	for _, file := range files {
		for _, decl := range file.Decls {
			w.trees = common
			for n := range ast.Preorder(decl) {
				if name, ok := n.(*ast.Ident); ok && sets[w.info.Uses[name]] != nil {
					w.trees = sets[w.info.Uses[name]]
				}
			}
			w.walkUses(decl)
		}
	}
	if len(w.unreached) > 0 {
		return fmt.Errorf("no use of these templates was found: %q", slices.Sorted(maps.Keys(w.unreached)))
	}
	return nil
}

// walkUses finds Execute(w, page), and the calls and literals that end with a template's name and its data.
func (w *templateWalker) walkUses(decl ast.Decl) {
	for n := range ast.Preorder(decl) {
		var list []ast.Expr
		switch n := n.(type) {
		case *ast.CompositeLit:
			list = n.Elts
		case *ast.CallExpr:
			list = n.Args
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Execute" &&
				!types.IsInterface(w.info.TypeOf(list[1])) {
				w.enter("frame.html", operand{typ: w.info.TypeOf(list[1])})
			}
		}
		if last := len(list) - 1; last > 1 && w.info.Types[list[last]].Value == nil {
			if name := w.info.Types[list[last-1]].Value; name != nil && name.Kind() == constant.String {
				w.enter(constant.StringVal(name), operand{typ: w.info.TypeOf(list[last])})
			}
		}
	}
}

// scope has the variables of a template, including the dot.
type scope map[string]operand

func (w *templateWalker) enter(name string, dot operand) {
	if tree := w.trees[name]; tree != nil {
		delete(w.unreached, tree.ParseName+": "+name)
		delete(w.trees, name) // a template may be recursive
		w.walk(tree.Root, scope{".": dot, "$": dot})
		w.trees[name] = tree
	}
}

func (w *templateWalker) walk(list *parse.ListNode, vars scope) {
	if list == nil {
		return
	}
	for _, n := range list.Nodes {
		switch n := n.(type) {
		case *parse.ActionNode:
			if value := w.eval(n.Pipe, vars); len(n.Pipe.Decl) > 0 {
				vars[n.Pipe.Decl[0].Ident[0]] = value
			} else {
				w.visit(placeOf(n), "", []operand{value})
			}
		case *parse.TemplateNode:
			w.enter(n.Name, w.eval(n.Pipe, vars))
		case *parse.IfNode:
			w.eval(n.Pipe, vars)
			w.branch(&n.BranchNode, vars["."], vars)
		case *parse.WithNode:
			w.branch(&n.BranchNode, w.eval(n.Pipe, vars), vars)
		case *parse.RangeNode:
			w.branch(&n.BranchNode, w.eval(n.Pipe, vars).element(), vars)
		}
	}
}

func (w *templateWalker) branch(n *parse.BranchNode, dot operand, vars scope) {
	inner := maps.Clone(vars)
	inner["."] = dot
	if declared := n.Pipe.Decl; len(declared) > 0 {
		inner[declared[len(declared)-1].Ident[0]] = dot
	}
	w.walk(n.List, inner)
	w.walk(n.ElseList, vars)
}

func (w *templateWalker) eval(n parse.Node, vars scope) (value operand) {
	switch n := n.(type) {
	case *parse.DotNode:
		return vars["."]
	case *parse.StringNode:
		return operand{literal: n}
	case *parse.FieldNode:
		return w.member(vars["."], n.Ident)
	case *parse.VariableNode:
		return w.member(vars[n.Ident[0]], n.Ident[1:])
	case *parse.ChainNode:
		return w.member(w.eval(n.Node, vars), n.Field)
	case *parse.PipeNode:
		if n != nil {
			return w.command(n.Cmds[len(n.Cmds)-1], vars)
		}
	}
	return value
}

func (w *templateWalker) command(n *parse.CommandNode, vars scope) (value operand) {
	function, ok := n.Args[0].(*parse.IdentifierNode)
	if !ok {
		return w.eval(n.Args[0], vars)
	}
	var args []operand
	for _, arg := range n.Args[1:] {
		args = append(args, w.eval(arg, vars))
	}
	w.visit(placeOf(n), function.Ident, args)
	switch function.Ident {
	case "msg":
		value.typ = w.text
	case "or":
		value = args[0]
	case "index":
		value = args[0].element()
	default:
		if f, ok := w.pkg.Scope().Lookup(function.Ident).(*types.Func); ok {
			value.typ = f.Signature().Results().At(0).Type()
		}
	}
	return value
}

func (w *templateWalker) member(value operand, names []string) operand {
	for _, name := range names {
		if value.typ == nil {
			break
		}
		found, _, _ := types.LookupFieldOrMethod(value.typ, true, w.pkg, name)
		if method, ok := found.(*types.Func); ok {
			found = method.Signature().Results().At(0)
		}
		if found == nil {
			value = value.element() // of a map
		} else {
			value = operand{typ: found.Type()}
		}
	}
	return value
}

func (o operand) element() operand {
	if o.typ != nil {
		if container, ok := o.typ.Underlying().(interface{ Elem() types.Type }); ok {
			o.typ = container.Elem()
			return o
		}
	}
	return operand{}
}

func placeOf(n parse.Node) string {
	place, _ := new(parse.Tree).ErrorContext(n)
	return place + " " + n.String()
}
